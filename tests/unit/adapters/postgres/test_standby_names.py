"""The list of synchronous standbys: what the agent writes it reads back, and nothing else."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest
from tests.support.postgres_plan import PLAN

from failover_agent.adapters.postgres.replication.standby_names import parsed, standby_names
from failover_agent.adapters.postgres.server.settings import agent_config, written_waits
from failover_agent.core.model import Unknown
from failover_agent.core.replication.quorum import NO_QUORUM, CommitQuorum, waits

LISTS = [NO_QUORUM, waits(["db2"], 1), waits(["db2", "db3"], 1), waits(["db2", "db3", "db4"], 2)]


@pytest.mark.parametrize("wait", LISTS)
def test_a_written_standby_list_is_read_back(wait: CommitQuorum, tmp_path: Path) -> None:
    plan = replace(PLAN, agent_config_file=tmp_path / "agent.conf")
    plan.agent_config_file.write_text(agent_config(plan, "", wait))

    assert parsed(standby_names(wait)) == wait
    assert written_waits(plan) == wait


def test_the_list_uses_any_and_quotes_the_names() -> None:
    assert standby_names(waits(["db-3", "db-2"], 1)) == 'ANY 1 ("db-2", "db-3")'
    assert standby_names(NO_QUORUM) == ""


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
    assert isinstance(parsed(text), Unknown)


@pytest.mark.parametrize("name", ['a"b', "a'b", "a\\b", ""])
def test_a_name_that_could_end_the_quotes_is_refused(name: str) -> None:
    with pytest.raises(ValueError, match="is not a valid member name"):
        standby_names(waits([name], 1))


def test_a_missing_file_requires_no_standby_and_a_strange_one_is_unknown(tmp_path: Path) -> None:
    plan = replace(PLAN, agent_config_file=tmp_path / "agent.conf")
    assert written_waits(plan) == NO_QUORUM

    plan.agent_config_file.write_text("primary_conninfo = ''\n")
    assert isinstance(written_waits(plan), Unknown)


def test_a_server_with_an_upstream_requires_no_synchronous_standby() -> None:
    assert "synchronous_standby_names = ''" in agent_config(PLAN, "db1")
