"""`primacy backup enable` restarts the only node without a failover, and leaves a pause as it was."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
from tests.support.agents import Agents
from tests.support.plays import Play

from primacy_base.hosts import service
from primacy_base.hosts.update import host as update


def restart(agents: Agents) -> tuple[Play, list[bool]]:
    """Return the play, and for each of PostgreSQL's restarts whether failover was paused."""
    restarts = []

    def stop():
        restarts.append(agents.is_paused)

    def command(call):
        if "archive_mode" in str(call.args):
            return {"rc": 0, "stdout": "f" if restarts else "t"}
        return agents.command(call)

    def update_step(step, alone, **_):
        server = SimpleNamespace(is_primary=lambda: True, is_standby=lambda: False, restart_primary=stop)
        return update.STEPS[step](SimpleNamespace(server=server, alone=alone))

    modules = {"command": command, "update": agents.module(update_step)}
    modules["service"] = agents.module(service.run_step)
    play = Play({"db": agents.nodes, "up": agents.nodes}, {}, modules, skipped_roles=["failover_agent"])
    return play.run_role("backup", "restart", hosts="db1"), restarts


@pytest.mark.parametrize("nodes", [["db1"], ["db1", "read1"]])
@pytest.mark.parametrize("was_paused", [False, True])
def test_the_only_node_restarts_in_a_pause_which_ends_unless_it_is_an_operators(nodes, was_paused):
    agents = Agents(nodes, is_paused=was_paused)

    play, restarts = restart(agents)

    assert (play.error, restarts, agents.is_paused) == ("", [True], was_paused)
    assert ("timer" in agents.log) != was_paused, "a run that dies leaves no pause behind"
