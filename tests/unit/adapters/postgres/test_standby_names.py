"""The list of synchronous standbys: what the agent writes it reads back, and nothing else."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest
from tests.support.postgres_plan import PLAN

from failover_agent.adapters.postgres.replication.standby_names import (
    node_of,
    own_name,
    parsed,
    standby_names,
)
from failover_agent.adapters.postgres.server.settings import agent_config, learn_agents, written_waits
from failover_agent.core.model import Unknown
from failover_agent.core.replication.quorum import NO_QUORUM, CommitQuorum, waits

LISTS = [NO_QUORUM, waits(["db2"], 1), waits(["db2", "db3"], 1), waits(["db2", "db3", "db4"], 2)]


@pytest.mark.parametrize("wait", LISTS)
def test_a_written_standby_list_is_read_back(wait: CommitQuorum, tmp_path: Path) -> None:
    plan = replace(PLAN, agent_config_file=tmp_path / "agent.conf")
    plan.agent_config_file.write_text(agent_config(plan, "", wait))

    assert parsed(plan, standby_names(plan, wait)) == wait
    assert written_waits(plan) == wait


@pytest.mark.guard
@pytest.mark.parametrize(
    ("is_newer", "streams", "listed"),
    [
        ({"db-2": True}, (), '"primacy_db_2"'),
        ({}, ("primacy_db_2",), '"primacy_db_2"'),
        ({"db-2": True}, ("db-2",), '"primacy_db_2", "db-2"'),
        ({"db-2": False}, (), '"primacy_db_2", "db-2"'),
    ],
)
def test_a_bare_name_is_listed_only_for_a_member_that_needs_it(
    is_newer: dict[str, bool], streams: tuple[str, ...], listed: str, tmp_path: Path
) -> None:
    plan = replace(PLAN, state_dir=tmp_path)
    learn_agents(plan, is_newer)

    assert standby_names(plan, waits(["db-2"], 1), streams) == f"ANY 1 ({listed})"
    assert standby_names(plan, NO_QUORUM, streams) == ""


def test_a_member_streams_under_the_name_that_its_upstreams_agent_expects(tmp_path: Path) -> None:
    plan = replace(PLAN, state_dir=tmp_path, node="db2")
    learn_agents(plan, {"db1": True, "db3": True})
    learn_agents(plan, {"db3": False})

    assert [own_name(plan, upstream) for upstream in ("db1", "db3")] == ["primacy_db2", "db2"]
    assert own_name(replace(plan, node="read1"), "db1") == "read1"


def test_the_longest_name_of_a_member_is_recognized(tmp_path: Path) -> None:
    name = "a" * 63
    plan = replace(PLAN, state_dir=tmp_path, node=name, members={"db1": "10.0.0.1", name: "10.0.0.2"})
    learn_agents(plan, {"db1": True})

    assert node_of(plan, own_name(plan, "db1")[:63]) == name


@pytest.mark.parametrize(
    "text",
    [
        "*",
        "db2",
        "FIRST 1 (db2)",
        'FIRST 1 ("db2")',
        "ANY 1 (db2)",
        'ANY 3 ("db2")',
        'ANY 0 ("db2")',
        "2 (a, b)",
    ],
)
def test_a_list_that_the_agent_did_not_write_is_unknown(text: str) -> None:
    assert isinstance(parsed(PLAN, text), Unknown)


@pytest.mark.parametrize("name", ['a"b', "a'b", "a\\b", ""])
def test_a_name_that_could_end_the_quotes_is_refused(name: str) -> None:
    with pytest.raises(ValueError, match="is not a valid member name"):
        standby_names(PLAN, waits([name], 1))


def test_a_missing_file_requires_no_standby_and_a_strange_one_is_unknown(tmp_path: Path) -> None:
    plan = replace(PLAN, agent_config_file=tmp_path / "agent.conf")
    assert written_waits(plan) == NO_QUORUM

    plan.agent_config_file.write_text("primary_conninfo = ''\n")
    assert isinstance(written_waits(plan), Unknown)


def test_a_server_with_an_upstream_requires_no_synchronous_standby() -> None:
    assert "synchronous_standby_names = ''" in agent_config(PLAN, "db1")
