"""Derives the Debian packages, preloaded libraries and settings that declared extensions need."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ..common import postgres_conf
from . import Refused, conf

Declared = Sequence[Mapping[str, Any]]  # postgresql_extensions

_POSTGIS = """postgis postgis_raster postgis_sfcgal postgis_topology postgis_tiger_geocoder
    address_standardizer address_standardizer_data_us"""
_SAME_NAME = """credcheck hll http hypopg ip4r orafce pg_hint_plan pg_qualstats pg_stat_kcache
    pg_wait_sampling pgaudit pglogical pgrouting pgtap plpgsql_check rum semver tds_fdw timescaledb"""
# By extension, the end of postgresql-VERSION-….
PACKAGES = {
    **{name: name.replace("_", "-") for name in _SAME_NAME.split()},
    **{f"pg_{name}": name for name in ("cron", "partman", "repack", "squeeze")},
    **dict.fromkeys(_POSTGIS.split(), "postgis-3"),
    "vector": "pgvector",
}
# Each is the name of its extension too. pg_stat_kcache must be loaded after pg_stat_statements.
_PRELOADED = """pg_stat_statements credcheck pg_cron pg_hint_plan pg_qualstats pg_squeeze pg_stat_kcache
    pg_wait_sampling pglogical timescaledb pgaudit"""


def packages(declared: Declared, version: object, listed: Sequence[str]) -> list[str]:
    """Return the packages that postgresql_extension_packages (`listed`) lacks, under any name."""
    ends = {PACKAGES[one["name"]] for one in declared if one["name"] in PACKAGES}
    own = [f"-{name.partition('=')[0]}-" for name in listed]
    return sorted(f"postgresql-{version}-{end}" for end in ends if not any(f"-{end}-" in one for one in own))


def libraries(declared: Declared) -> list[str]:
    """Return the libraries that must be loaded at the server's start, in order."""
    return [name for name in _PRELOADED.split() if any(one["name"] == name for one in declared)]


def settings(given: Mapping[str, object] | None, declared: Declared, adopted: str = "") -> dict[str, object]:
    """Return postgresql_settings (`given`) with what the extensions need. Raises Refused."""
    found = conf.with_libraries(given, libraries(declared), adopted)
    homes = sorted({str(one["database"]) for one in declared if one["name"] == "pg_cron"})
    if homes and homes != [str(found.setdefault("cron.database_name", homes[0]))]:
        raise Refused(
            "ExtensionRefused",
            f"postgresql_extensions has pg_cron in {', '.join(homes)}, but it can only be in"
            f" {found['cron.database_name']} (cron.database_name).",
            "declare it in one database, and reach the others with cron.schedule_in_database().",
        )
    # Otherwise a job logs in over TCP, and has no password. An inventory that preloads it sees to that.
    if homes and not postgres_conf.preloads(conf.with_libraries(given, ())[conf.PRELOAD], "pg_cron"):
        found.setdefault("cron.use_background_workers", True)
    return found


def check(values: Mapping[str, Any]) -> None:
    """Raises Refused."""
    if values.get("primacy_sizing") == "auto":
        settings(values.get("postgresql_settings"), values.get("postgresql_extensions") or ())


def normalized(declared: Declared, is_sized: bool) -> list[dict[str, Any]]:
    """Return the extensions for the module `declared_objects`. Only sizing preloads their libraries."""
    preloaded = libraries(declared) if is_sized else []
    return [
        {
            "name": str(one["name"]),
            "database": str(one["database"]),
            "schema": _text(one.get("schema")),
            "version": _text(one.get("version")),
            "needs_library": one["name"] in preloaded,
        }
        for one in declared
    ]


def _text(value: object) -> str | None:
    return None if value in (None, "") else str(value)


def supported(declared: Declared) -> list[Mapping[str, Any]]:
    """Return the extensions whose package or library this module derives, and which update.yml creates."""
    return [one for one in declared if one["name"] in {*PACKAGES, *_PRELOADED.split()}]
