"""Values of settings as people type them, written as PostgreSQL reads them."""

from __future__ import annotations

import pytest

from primacy_base.inventory import Refused, conf


@pytest.mark.parametrize(
    ("typed", "written"),
    [
        ("8MB", "'8MB'"),
        (17, "'17'"),
        (0.9, "'0.9'"),
        (True, "'on'"),
        (False, "'off'"),
        ("it's", "'it''s'"),
        (r"^\d+\s", r"'^\\d+\\s'"),
        ("one\ntwo\n", r"'one\ntwo'"),
        (["pg_stat_statements", "auto_explain"], "'pg_stat_statements, auto_explain'"),
        (["$user", "My Schema", '"Quoted"'], """'$user, "My Schema", "Quoted"'"""),
    ],
)
def test_a_value_is_written_as_postgresql_reads_it(typed: object, written: str) -> None:
    assert conf.quoted(typed) == written


def test_a_setting_without_a_value_keeps_the_default() -> None:
    assert conf.lines({"work_mem": None, "jit": False}) == ["jit = 'off'"]
    assert conf.lines(None) == []


@pytest.mark.parametrize("settings", [{"pgaudit": {"log": "all"}}, {"work-mem": "8MB"}, {"a b": 1}])
def test_an_invalid_setting_is_refused_by_name(settings: dict[str, object]) -> None:
    with pytest.raises(Refused, match=next(iter(settings))):
        conf.lines(settings)


def test_a_parameter_that_the_role_manages_is_refused_with_the_name_of_its_variable() -> None:
    with pytest.raises(Refused, match="postgresql_wal_level"):
        conf.check_owner({"WAL_LEVEL": "logical"}, ["fsync", "wal_level"])
