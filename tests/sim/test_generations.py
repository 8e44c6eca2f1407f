"""Goal: whatever fails during a switch, one generation accepts writes, and has every commit (T1).

Method: the real agents of two generations, three nodes each, pass the clients as a migration asks them to.
A seed draws faults on both sides between the steps, and deaths within them. Each planted bug has a seed.
"""

from __future__ import annotations

import os
import random
from collections.abc import Iterator
from contextlib import suppress

import pytest

from failover_agent import killpoints
from failover_agent.core.lease import lease_writes, turns
from failover_agent.runtime.commands.turn import Turn
from failover_agent.runtime.context import AgentContext
from failover_agent.runtime.lease.clients import ClientTurns
from failover_agent.runtime.lease.gate import Gatekeeper
from tests.sim.mutants import Mutant, mutated
from tests.support.generations import GENERATION, IN_A_TURN, NODES, Generations
from tests.support.safety import overlapping_gates
from tests.support.world import VIP

SEEDS = range(1, 1 + int(os.environ.get("TURN_SEEDS", "12")))
SWITCHES = 3
FAULTS = ("power", "agent", "restart", "freeze", "no_api", "lost_answers", "late_writes", "point", "", "")


@pytest.fixture(autouse=True)
def disarmed() -> Iterator[None]:
    yield
    killpoints.arm("", lambda: None)


class Run:
    def __init__(self, seed: int) -> None:
        self.dice = random.Random(seed)  # noqa: S311  # a seed must replay
        self.world = Generations(
            mode=self.dice.choice(("async", "quorum")), failsafe=self.dice.random() < 0.7
        )
        self.world.add(2, beside=1)

    def fault(self, old: int) -> None:
        world, kind = self.world, self.dice.choice(FAULTS)
        name = world.holder(self.dice.choice((old, old, 3 - old)))
        if not all(world.nodes[n].runs for n in NODES[GENERATION[name]]):
            return
        if kind == "point":
            world.die_at(self.dice.choice(sorted(IN_A_TURN)), with_host=self.dice.random() < 0.5)
        elif kind in ("no_api", "lost_answers", "late_writes"):
            getattr(world, kind).add(name)
        elif kind == "restart":
            world.end_agent(name)
            world.start_agent(name)
        elif kind:
            {"power": world.power_off, "agent": world.stop_agent, "freeze": world.freeze}[kind](name)
        world.run(self.dice.choice((0, 0, 0, 0.5, 8)))

    def heal(self) -> None:
        world = self.world
        killpoints.arm("", lambda: None)
        for names in (world.no_api, world.lost_answers, world.late_writes):
            names.clear()
        world.land_writes()
        world.run(2)  # whoever died at a point is back
        for name in (*NODES[1], *NODES[2]):
            world.thaw(name)
            if not world.nodes[name].up:
                world.power_on(name)
            elif world.nodes[name].agent_stopped:
                world.start_agent(name)
        world.run_until(lambda: world.is_up(1) and world.is_up(2), 120)
        world.run(8)

    def switch(self, old: int) -> int:
        """Try a switch, settle it as the migration does, and return the generation that has the clients."""
        world = self.world
        token, closed_at = world.turn(old, "close").get("token", ""), world.clock.now()
        for _ in range(2):
            self.fault(old)
        if self.dice.random() < 0.2:  # another attempt overtakes this one
            world.turn(old, "reopen")
            world.run(0.5)
            world.turn(old, "close")
        world.turn(old, "give", token=token)
        self.fault(old)
        if not (answer := world.turn(old, "reopen"))["ok"]:
            self.heal()
            answer = world.turn(old, "reopen")
        self.heal()
        now = old if answer["clients"] else 3 - old
        assert overlapping_gates(world) == []
        assert world.writers() == [now], world.story()
        assert set(world.tables.values()) == {f"eni-{world.holder(now)}"}
        assert [name for name, node in world.nodes.items() if VIP in node.addresses.here] == [
            world.holder(now)
        ]
        late = [o for n in NODES[old] for o in world.nodes[n].gate.openings if o.writes and o.end > closed_at]
        assert now == old or late == [], "the old generation accepted writes after `close`"
        return now


def run(seed: int) -> None:
    made, has_clients = Run(seed), 1
    for _ in range(SWITCHES):
        has_clients = made.switch(has_clients)


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
def test_one_generation_has_the_clients_after_any_faults(seed: int) -> None:
    run(seed)


def bug(function: object, text: str, instead: str, wrong: str) -> Mutant:
    return Mutant("T1", wrong, function, text, instead)


# Each with a seed that catches it; `python -m tests.sim.test_generations` finds new ones.
PLANTED = {
    bug(lease_writes.claim, ", clients=clients", "", "a new generation begins with the clients"): 1,
    bug(lease_writes.claim, 'offered_to="",', 'offered_to="", clients=True,', "a claim takes the clients"): 1,
    bug(
        turns.may_take,
        "other.given_to == generation and other.turn > own.turn",
        "not other.clients",
        "the giver takes them back",
    ): 7,
    bug(Gatekeeper._open_as_primary, "if self.admits():", "if True:", "the gate ignores the lease"): 1,
    bug(
        ClientTurns.are_ours,
        "pending is None or pending.item.clients",
        "True",
        "an unanswered write counts as failed",
    ): 2,
    bug(ClientTurns.are_admitted, " and self.stopped is None", "", "a renewal ends the stop"): 2,
    bug(ClientTurns.give, "stop.token != token or ", "", "a give of an earlier stop is accepted"): 1,
    bug(
        Turn._reopen,
        "held_lease.item.clients and not context.keeper.clients.are_ours()",
        "False",
        "reopen ignores a pending write",
    ): 2,
    bug(
        AgentContext.bind_vips, "not self.keeper.clients.are_admitted()", "False", "both bind the virtual IP"
    ): 1,
}


def is_caught(mutant: Mutant, seed: int) -> bool:
    with mutated(mutant), suppress(AssertionError):
        run(seed)
        return False
    return True


@pytest.mark.slow
@pytest.mark.parametrize("mutant", PLANTED, ids=lambda mutant: mutant.wrong)
def test_a_planted_bug_is_caught(mutant: Mutant) -> None:
    assert PLANTED[mutant] in SEEDS, "else the seed might fail without the bug"
    assert is_caught(mutant, PLANTED[mutant])


if __name__ == "__main__":
    for planted in PLANTED:
        print(planted.wrong, next((seed for seed in SEEDS if is_caught(planted, seed)), None), flush=True)
