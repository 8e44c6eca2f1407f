"""Derives the Debian packages, preloaded libraries and settings that declared extensions need."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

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
    if homes and not conf.preloads(conf.with_libraries(given, ())[conf.PRELOAD], "pg_cron"):
        found.setdefault("cron.use_background_workers", True)
    return found


def check(values: Mapping[str, Any]) -> None:
    """Raises Refused."""
    if values.get("primacy_sizing") == "auto":
        settings(values.get("postgresql_settings"), values.get("postgresql_extensions") or ())


def waiting(declared: Declared, server: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    """Return the extensions whose library the running server has yet to load."""
    missing = [name for name in libraries(declared) if not conf.preloads(server["preloaded"], name)]
    return [one for one in declared if one["name"] in missing]


def creatable(declared: Declared, server: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    """Return the extensions that update.yml creates: those of this module, in the existing databases."""
    names = {*PACKAGES, *_PRELOADED.split()} if server["is_writable"] else set()
    return [one for one in declared if one["name"] in names and one["database"] in server["databases"]]
