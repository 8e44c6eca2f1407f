"""`plan` and `apply` leave out the parts of site.yml that are current. The tests run in order.

tests/long/equivalence shows that they miss nothing by it.
"""

from __future__ import annotations

import json

import pytest

from tests.lab.clusters import INIT_PRODUCTION
from tests.lab.provisioning.short_runs import Controller, Parts
from tests.lab.replace.conftest import shop
from tests.lab.replace.shop import Shop

__all__ = ["shop"]

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]

CLUSTER = INIT_PRODUCTION
# Of an unchanged run.
APPLY_RESULTS_MAX = 70
APPLY_CALLS_MAX = 35
PLAN_RESULTS_MAX = 90
PLAN_CALLS_MAX = 40

KNOWN = {"checks", "preflight", "aws", "certificates", "os", "postgresql", "agents", "poolers", "objects"}
UNCONCERNED = {
    "aws",
    "os",
    "data",
    "agents",
    "monitors",
    "proofs",
}  # by a setting of PostgreSQL, or by a role
JOURNAL_CONF = "/etc/systemd/journald.conf.d/60-primacy.conf"


@pytest.fixture(scope="module")
def controller(shop: Shop) -> Controller:
    made = Controller(shop.lab)
    made.apply()
    made.apply()
    return made


def assert_all_left_out(parts: Parts) -> None:
    assert parts.ran.keys() <= {"description"}  # only `plan` has it, so no run gives it a receipt
    assert set(parts.left_out) >= KNOWN


def test_an_unchanged_apply_leaves_out_every_part(controller: Controller) -> None:
    applied = controller.apply()

    assert applied.changes == 0, applied.changed_tasks
    assert_all_left_out(applied.parts)
    assert applied.parts.results <= APPLY_RESULTS_MAX
    assert applied.parts.calls <= APPLY_CALLS_MAX


def test_an_unchanged_plan_leaves_out_every_part(controller: Controller) -> None:
    planned = controller.plan()

    assert (planned.changes, planned.drift) == ([], [])
    assert_all_left_out(planned.parts)
    assert planned.parts.results <= PLAN_RESULTS_MAX
    assert planned.parts.calls <= PLAN_CALLS_MAX


def test_one_setting_runs_no_unconcerned_part(controller: Controller) -> None:
    cluster = controller.cluster
    controller.add(postgresql_settings={"log_min_duration_statement": "250ms"})

    parts = controller.apply().parts

    assert {cluster.query(node, "show log_min_duration_statement") for node in cluster.nodes()} == {"250ms"}
    assert set(parts.left_out) >= UNCONCERNED, parts.ran


def test_one_new_role_runs_no_unconcerned_part(controller: Controller) -> None:
    cluster = controller.cluster
    controller.add(postgresql_roles=[{"name": "billing", "password_file": "billing"}])

    parts = controller.apply().parts

    has_password = "select rolpassword is not null from pg_authid where rolname = 'billing'"
    assert cluster.query(cluster.primary(), has_password) == "t"
    assert set(parts.left_out) >= UNCONCERNED, parts.ran


def test_a_plan_shows_an_edited_file_and_does_not_mend_it(controller: Controller) -> None:
    lab = controller.lab
    lab.execute("db2", "sed", "-i", "$a # by hand", JOURNAL_CONF)
    try:
        planned = controller.plan()
        afterwards = lab.execute("db2", "cat", JOURNAL_CONF)
    finally:
        lab.execute("db2", "sed", "-i", "/^# by hand$/d", JOURNAL_CONF)

    assert [one["hosts"] for one in planned.changes if JOURNAL_CONF in json.dumps(one)] == [["db2"]]
    assert afterwards.endswith("# by hand\n")


def test_a_limited_run_leaves_out_nothing(controller: Controller) -> None:
    assert controller.apply("--limit", controller.cluster.successor()).parts.left_out == []
