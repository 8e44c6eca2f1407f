"""Every configuration that Corosync loads on the way to new members is one that it accepts, with quorum."""

from __future__ import annotations

import pytest
from jinja2 import Environment
from tests.unit.roles.programs import ROLES

from primacy_base.common.errors import Failure
from primacy_base.hosts import reload_corosync as program


def config(*names: str, new: str = "", quorum_host: str = "10.0.9.4") -> dict[str, str]:
    """What the role's template gives for these nodes; the node `new` has another address."""
    environment = Environment(trim_blocks=True)  # noqa: S701  # no HTML
    environment.filters["regex_search"] = lambda name, _: name.removeprefix("db")
    text = environment.from_string((ROLES / "pacemaker/templates/corosync.conf.j2").read_text()).render(
        primacy_cluster="orders",
        pacemaker_members=[{"name": n, "address": f"10.0.{n[2]}.{99 if n == new else 4}"} for n in names],
        pacemaker_quorum_address=quorum_host,
        pacemaker__has_third_vote=len(names) == 2,
        pacemaker__timings={"token_ms": 2000, "vote_ms": 5000},
    )
    return program.parse(text)


def running(keys: dict[str, str], *members: str) -> program.Running:
    device = "quorum.device.model" in keys
    expected, total = len(program.nodes(keys)) + device, len(members) + device
    keys = keys | {"nodelist.local_node_pos": "0", "runtime.force_gather": "no"}
    return program.Running(keys, frozenset(members), expected, total, 2 * total > expected)


THREE = ("db1", "db2", "db3")


@pytest.mark.parametrize("keys", [config("db1"), config("db1", "db2"), config(*THREE)])
def test_a_configuration_is_written_as_it_was_read(keys: dict[str, str]) -> None:
    assert program.parse(program.render(keys)) == keys
    assert program.is_loaded(running(keys, "db1"), keys)


@pytest.mark.parametrize(
    "loaded",
    [config(*THREE, new="db3"), config(*THREE, "db4"), config(*THREE) | {"quorum.expected_votes": "3"}],
    ids=["old address", "removed node", "interrupted run"],
)
def test_a_reload_is_due_if_corosync_has_loaded_another_configuration(loaded: dict[str, str]) -> None:
    assert not program.is_loaded(running(loaded, "db1", "db2"), config(*THREE))


def test_unloading_a_replaced_node_changes_neither_the_votes_nor_the_device_and_adds_no_node() -> None:
    now = running(config("db1", "db2"), "db2")

    keys = program.without_replaced(now, config(*THREE, new="db1"))

    assert program.nodes(keys, "nodeid") == {"db2": "2"}
    assert keys["quorum.expected_votes"] == "3"
    assert program.under(keys, program.DEVICE) == program.under(now.keys, program.DEVICE)


@pytest.mark.parametrize(
    ("now", "wanted", "keeps"),
    [
        (running(config(*THREE), "db2", "db3"), config(*THREE, new="db1"), True),
        (running(config("db1", "db2"), "db2"), config("db1", "db2", new="db1"), True),
        (running(config("db1", "db2"), "db1", "db2"), config("db1", "db2", quorum_host="10.0.9.9"), True),
        (running(config("db1", "db2"), "db2"), config("db1", "db2", quorum_host="10.0.9.9"), False),
        (running(config("db1"), "db1"), config("db1", "db2"), False),
        (running(config("db1"), "db1"), config(*THREE), False),
        (running(config(*THREE), *THREE), config(*THREE, "db4", "db5"), True),
        (running(config(*THREE), *THREE), config(*THREE, "db4", "db5", "db6"), False),
    ],
)
def test_the_final_votes_wait_until_the_members_have_quorum_with_them(
    now: program.Running, wanted: dict[str, str], keeps: bool
) -> None:
    assert program.keeps_quorum(now, wanted, now.members) is keeps


@pytest.mark.parametrize(
    ("now", "wanted", "error"),
    [
        (running(config(*THREE), *THREE), config(*THREE, new="db3"), "FormerNodeRuns"),
        (running(config(*THREE), "db1", "db2"), config(*THREE, "db4"), "QuorumAtRisk"),
    ],
)
def test_a_change_that_would_cost_a_member_or_quorum_is_refused(
    now: program.Running, wanted: dict[str, str], error: str
) -> None:
    with pytest.raises(Failure, match=error):
        program.refuse(now, wanted, ["db1", "db2"])
