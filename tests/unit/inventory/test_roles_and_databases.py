"""Roles and databases as people declare them: what cannot work is refused by name and remedy."""

from __future__ import annotations

from typing import Any

import pytest

from primacy_base.inventory import Refused, databases, roles


@pytest.mark.parametrize(
    ("role", "value", "remedy"),
    [
        ({"name": "replicator"}, "replicator", "another name"),
        ({"name": "pg_admin"}, "pg_admin", "another name"),
        ({"name": "public"}, "public", "another name"),
        ({"name": False}, "False", "quotes"),
        ({"name": "x" * 64}, "x" * 64, "63 bytes"),
        ({"name": None}, "''", "its name"),
        ({"name": "app", "attributes": "CREATDB"}, "CREATDB", "CREATEDB"),
        ({"name": "app", "atributes": "CREATEDB"}, "atributes", "attributes"),
        ("app", "app", "{name: app}"),
    ],
)
def test_a_role_that_cannot_be_is_refused(role: Any, value: str, remedy: str) -> None:
    with pytest.raises(Refused) as refused:
        roles.declared([role])

    what, hint = str(refused.value).split("HINT: ")
    assert what.startswith("RoleRefused: ")
    assert value in what
    assert remedy in hint


def test_attributes_may_be_a_list_or_a_text_in_any_case() -> None:
    forms = ["createdb, NOINHERIT", "CREATEDB NOINHERIT", ["CREATEDB", "noinherit"]]
    (flags, *others) = [roles.declared([{"name": "a", "attributes": form}])[0]["flags"] for form in forms]

    assert flags["CREATEDB"] is True
    assert flags["INHERIT"] is flags["SUPERUSER"] is flags["LOGIN"] is False
    assert others == [flags, flags]


def making(version: int = 17, **given: Any) -> dict[str, str]:
    (database,) = databases.declared([{"name": "shop", "owner": "app", **given}], version)
    found: dict[str, str] = database["making"]
    return found


def test_a_collation_of_the_c_library_is_used_for_sorting() -> None:
    german: dict[str, Any] = {"lc_collate": "de_DE.UTF-8"}

    assert making(**german) == {
        "TEMPLATE": "template0",
        "LOCALE_PROVIDER": "libc",
        "LC_COLLATE": "de_DE.UTF-8",
    }
    assert "LOCALE_PROVIDER" not in making(14, **german)
    assert making() == {}
    assert databases.locales(
        [german, {"locale": "C.UTF-8"}, {"locale": "de-DE", "locale_provider": "icu"}]
    ) == ["de_DE.UTF-8"]


def test_providers_can_be_chosen() -> None:
    assert making(locale_provider="icu", locale="de-DE")["ICU_LOCALE"] == "de-DE"
    assert making(locale_provider="builtin", locale="C.UTF-8")["BUILTIN_LOCALE"] == "C.UTF-8"


@pytest.mark.parametrize(
    ("version", "given", "value", "remedy"),
    [
        (17, {"locale": "de_DE"}, "de_DE", "de_DE.UTF-8"),
        (17, {"lc_collate": "de-de"}, "de-de", "de_DE.UTF-8"),
        (17, {"locale_provider": "icu"}, "icu", "locale: de-DE"),
        (16, {"locale_provider": "builtin", "locale": "C"}, "builtin", "libc, icu"),
        (17, {"lc_colate": "C"}, "lc_colate", "lc_collate"),
        (17, {"owner": None}, "no owner", "owner"),
    ],
)
def test_a_database_that_cannot_be_is_refused(
    version: int, given: dict[str, Any], value: str, remedy: str
) -> None:
    with pytest.raises(Refused) as refused:
        making(version, **given)

    what, hint = str(refused.value).split("HINT: ")
    assert value in what
    assert remedy in hint
