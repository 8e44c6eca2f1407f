"""A short `apply` does all that a whole one would: a whole run behind it changes nothing.

PRIMACY_TEST_SEED chooses 30 settings and 20 kinds of drift, and their order. `-k` chooses among all of them.
Changes accumulate on one cluster, and each case's whole run renews the receipts for the next.
"""

from __future__ import annotations

import json
import os
import signal
from pathlib import Path

import pytest

from rehearsal.waiting import wait_for
from tests.lab.clusters import INIT_PRODUCTION
from tests.lab.provisioning.short_runs import Applied, Controller
from tests.lab.replace.conftest import shop
from tests.lab.replace.shop import Shop
from tests.long.equivalence import settings
from tests.long.equivalence.cases import Case, chosen_by

__all__ = ["shop"]

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]

CLUSTER = INIT_PRODUCTION
SEED = int(os.environ.get("PRIMACY_TEST_SEED", "1"))
CONF = "/etc/primacy/postgresql/postgresql.conf"
HALFWAY_S = 900.0


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    if "case" in metafunc.fixturenames:
        cases = chosen_by(SEED, takes_all=bool(metafunc.config.option.keyword))
        metafunc.parametrize("case", cases, ids=lambda case: case.name)


@pytest.fixture(scope="module")
def prepared(shop: Shop) -> Controller:
    controller = Controller(shop.lab)
    settings.prepare(controller)
    controller.settle()

    ran = controller.apply().parts.ran
    assert ran == {}, "parts that always run would pass every case"
    return controller


@pytest.fixture
def controller(prepared: Controller) -> Controller:
    """The controller, with a receipt for every part. A failed case must not fail or weaken the next."""
    print("seed", SEED)
    if not prepared.is_settled:
        prepared.write(prepared.last_applied)  # without a setting that was refused
        prepared.settle()
    prepared.is_settled = False
    return prepared


def short_then_whole(controller: Controller) -> Applied:
    short = controller.apply()
    whole = controller.apply("--whole")

    assert whole.parts.left_out == []
    assert whole.changes == 0, f"left out: {short.parts.left_out}, and then changed:\n{whole.changed_tasks}"
    return short


def nodes_with(controller: Controller, parameter: str) -> list[str]:
    nodes = controller.cluster.nodes()
    return sorted(node for node in nodes if parameter in controller.lab.execute(node, "cat", CONF))


@pytest.mark.parametrize(
    ("parameter", "is_taken_back"),
    [("join_collapse_limit", False), ("from_collapse_limit", True)],
    ids=["continued", "taken_back"],
)
def test_after_a_killed_run(
    controller: Controller, tmp_path: Path, parameter: str, is_taken_back: bool
) -> None:
    """Once the change is taken back, the inventory is again the one that the old receipts were for."""
    before, log = controller.settings(), tmp_path / "killed.log"
    later = {"pgpool_waiting_clients": 600 + is_taken_back}  # the poolers come after PostgreSQL
    controller.add(postgresql_settings={parameter: 9}, **later)

    def is_halfway() -> bool:
        assert run.poll() is None, log.read_text()
        return bool(nodes_with(controller, parameter))

    with controller.start_apply(log) as run:
        try:
            wait_for("the setting on a node", is_halfway, HALFWAY_S, every_s=0.5)
        finally:
            if run.poll() is None:
                os.killpg(run.pid, signal.SIGKILL)
    if is_taken_back:
        controller.write(before)

    assert short_then_whole(controller).changes > 0
    assert nodes_with(controller, parameter) == ([] if is_taken_back else sorted(controller.cluster.nodes()))


def test_after_a_second_controller_has_applied_another_inventory(
    controller: Controller, tmp_path: Path
) -> None:
    second = controller.second(tmp_path)
    second.add(
        postgresql_settings={"cursor_tuple_fraction": 0.2},
        pgpool_waiting_clients=700,
        host_base_journal_max="300M",
        monitor_log_retention_days=60,
        primacy_tags={"team": "second"},
    )
    second.apply()
    assert nodes_with(controller, "cursor_tuple_fraction")

    assert short_then_whole(controller).changes > 0
    assert nodes_with(controller, "cursor_tuple_fraction") == []


def test_after(controller: Controller, case: Case) -> None:
    case.make(controller)
    if case.reported_as:
        assert case.reported_as in json.dumps(controller.plan().drift)

    short = short_then_whole(controller)

    assert short.changes or not case.needs_change, "no run has changed anything, so the case proves nothing"
    if case.reported_as:
        assert case.reported_as in json.dumps(controller.plan().drift), "a new receipt hides the drift"
