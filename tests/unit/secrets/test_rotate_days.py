"""A rotated role's rules reach its login roles, what cannot work is refused, and the monitor notices."""

from __future__ import annotations

from pathlib import Path

import pytest

from primacy.node.monitor.alerts.rotations import Rotations
from primacy.node.rotation.settings import Result, Results
from primacy_base.common import records
from primacy_base.inventory import Refused, hba, pooler_hba, variables

APP = {"name": "app", "password_file": "app", "rotate_days": 30}
REJECT = {"database": "all", "address": "10.1.0.0/16", "method": "reject"}


@pytest.mark.parametrize(
    ("entry", "expected"),
    [
        ({"user": "other, app"}, [("all", 'other,app,"app_a","app_b"')]),
        ({"user": ['"app"']}, [("all", '"app","app_a","app_b"')]),
        *(({"user": user}, [("all", user)]) for user in ("other", "all", "+app", "+group", "/^app", "/^x")),
        ({"user": "all", "database": "sameuser"}, [("sameuser", "all"), ('"app"', '"app_a","app_b"')]),
    ],
)
def test_an_entry_for_the_role_reaches_both_logins(entry: dict[str, object], expected: object) -> None:
    found = hba.rules(hba.with_logins([REJECT | entry], [APP]))

    assert [(",".join(rule.databases), ",".join(rule.users)) for rule in found] == expected


@pytest.mark.parametrize("pooler", ["pgpool", "pgbouncer"])
def test_a_pooler_rejects_the_logins_where_it_rejects_the_role(pooler: str) -> None:
    lines = pooler_hba.lines(hba.with_logins([REJECT | {"user": "app"}], [APP]), pooler, ["10.0.0.0/8"])

    assert 'hostssl  all  "app","app_a","app_b"  10.1.0.0/16  reject' in lines


@pytest.mark.parametrize(
    "entry", [{"user": "@file"}, {"user": "/^app$"}, {"user": "+g", "database": "sameuser"}]
)
def test_an_entry_that_may_miss_the_logins_is_refused_only_with_rotation(entry: dict[str, str]) -> None:
    assert hba.lines([REJECT | entry], [APP | {"rotate_days": None}])
    with pytest.raises(Refused, match="HbaEntryRefused"):
        hba.lines([REJECT | entry], [APP])


@pytest.mark.parametrize(
    "values",
    [
        {"primacy_secrets": "directory"},
        *({"postgresql_roles": [APP | {"rotate_days": days}]} for days in (-1, 1.5, True, "30d")),
        {"postgresql_roles": [APP | {"password_file": None}]},
        {"postgresql_roles": [APP | {"name": "x" * 62}]},
        {"postgresql_roles": [{"name": "app_b"}, APP]},
    ],
)
def test_a_rotation_that_cannot_work_is_refused(values: dict[str, object]) -> None:
    good = {"primacy_secrets": "secrets-manager", "postgresql_roles": [APP]}

    assert variables.problems(good, {}) == []
    (problem,) = variables.problems(good | values, {})
    assert problem.startswith("RotationRefused")


def test_the_monitor_expects_the_timer_from_when_the_node_serves(tmp_path: Path) -> None:
    rotations, serving = Rotations(tmp_path / "settings", tmp_path / "results"), {"primacy_serving": 1.0}
    assert rotations.read(serving, 10) == {}
    (tmp_path / "settings").touch()
    assert (rotations.read({"primacy_serving": 0}, 20), rotations.read(None, 30)) == ({}, None)
    assert [rotations.read(serving, now) for now in (40, 100)] == [
        {"silent_s": s, "failing": {}} for s in (0, 60)
    ]

    records.save(tmp_path / "results", Results(105, {"app": Result(90, "why"), "fine": Result()}))

    assert rotations.read(serving, 110) == {"silent_s": 5, "failing": {"app": (90, "why")}}
    leading = {"primacy_serving": 0, "primacy_lease_held": 1, "primacy_postgres_standby": 1}
    assert rotations.read(leading, 110) == rotations.read(serving, 110)


def test_the_rules_depend_only_on_the_roles_that_rotate_or_that_they_name() -> None:
    declared = [
        {"name": "web", "password_file": "web", "rotate_days": 30},
        {"name": "Night Copy", "password_file": "copy", "attributes": "REPLICATION"},
        {"name": "other", "password_file": "other"},
    ]
    entries = [
        {"database": "replication", "user": '"Night Copy"', "address": "10.0.0.0/16"},
        {"database": "sameuser", "user": "all", "address": "10.0.0.0/16"},
    ]

    concerned = hba.concerned_roles(declared, entries)

    assert concerned == declared[:2]
    assert hba.lines(entries, concerned) == hba.lines(entries, declared)
