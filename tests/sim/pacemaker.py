"""A simulated Pacemaker over the simulated hosts: membership, quorum, scores, fences; real agents obey it.

It orders what the real one does with the configuration of roles/pacemaker, by the requests that its resource
agents send. Where an agent does not answer, `stop` and `demote` kill PostgreSQL, as those do.

Assumed: a changed score makes it plan anew; a node without quorum stops PostgreSQL; a lost node is fenced
before anybody is promoted.
"""

from __future__ import annotations

import json
import random
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from failover_agent.core.failover.fencing import Fencing, Membership
from failover_agent.core.failover.pacemaker import FOLLOWED_S, NEVER
from failover_agent.core.model import ServerState, Unknown
from failover_agent.runtime.pacemaker.requests import DONE, NOT_RUNNING, STATE_FILE, Answer
from tests.sim.history import Ack
from tests.sim.host import Host
from tests.sim.sched import Actor
from tests.support.requests import give

if TYPE_CHECKING:
    from tests.sim.faults import Faults
    from tests.sim.life import Life
    from tests.sim.world import World

SHARE = 0.12  # of the runs
CHANGES = 0.4  # of these: the stack is changed meanwhile
ALONE = 0.4  # of those in mode async: a standby boots that was off while the lost primary wrote on
NO_BOOT = 0.4  # of those: it was not off, but in Pacemaker's standby mode
RESTARTS = 0.1  # of the promotions: PostgreSQL dies there while the order is on its way
HANGS = 0.3  # of the others: an agent hangs until Pacemaker stops PostgreSQL there
ENDS = 0.5  # of the rest: an agent is not running for that long
FENCING = Fencing("stop-instance", "wait", 20.0, "automatic")
TOKEN_S = 1.0  # a silent node is lost after this
LOOK_S = 0.2
PLAN_S = 0.6  # from a plan to its last order; begun anew when a score changes
ASK_EVERY_S = 3.0  # monitors
SILENT_S = 17.0  # a monitor fails when the agent has not answered for so long
STOP_S = 37.0
STICKINESS = 10
AWAY_S = FOLLOWED_S + 1.0  # for longer no standby counts as one that followed


def draw(dice: random.Random) -> tuple[bool, bool]:
    """Whether a run has one, and whether that decides from the beginning."""
    return (True, dice.random() < 0.8) if dice.random() < SHARE else (False, False)


class SimPacemaker:
    def __init__(self, world: World, dice: random.Random) -> None:
        self._world = world
        self._dice = dice
        self._restarts = world.dice_for("restarts before a promotion")
        item = world.item()
        self.maintenance = item is None or item.stack != "pacemaker"
        self.silent_s, self.stop_s = SILENT_S, STOP_S
        self.fences = False  # a fence is under way
        self.in_standby_mode: set[str] = set()  # members that may run no resource
        self._last: Ack | None = None
        self._last_boot = 0  # of the host that sent it
        self._misses: dict[str, float] = {}  # by standby: since when
        self._scores: dict[str, tuple[int, int]] = {}  # by host: of which boot, score
        self._changed_at = 0.0  # when a score last changed
        self._seen_at: dict[str, float] = {}  # by host: when it was last a member
        self._clean = set(world.hosts)  # down, or never seen: nobody fences them
        self._started: dict[str, int] = {}  # by host: in which boot PostgreSQL was last started
        self._asked_at: dict[str, float] = {}
        self._answered_at: dict[str, float] = {}
        self._promoted = ""
        # By host, until its next promotion: the agent that did not answer a stop.
        self._stopped_without: dict[str, Life | None] = {}
        self.actor = Actor(world.scheduler, "pacemaker")
        self.actor.spawn("decide", self._run)

    def set_score(self, name: str, score: int) -> None:
        host = self._world.hosts[name]
        if self._score(host) != score:
            self._changed_at = self._world.scheduler.now
        self._scores[host.name] = (host.boots, score)

    def _score(self, host: Host) -> int:
        boot, score = self._scores.get(host.name, (0, NEVER))
        return score if boot == host.boots else NEVER

    # What its rules say of a claim

    def acknowledged(self, ack: Ack) -> None:
        """Since when which standbys miss what clients are told."""
        by = self._world.hosts[ack.node]
        self._last, self._last_boot = ack, by.boots
        for name, receiver in self._world.receivers.items():
            if name == by.name or receiver.streams_from(by):
                self._misses.pop(name, None)
            else:
                self._misses.setdefault(name, ack.at)

    def claims(self, host: Host) -> None:
        world, item = self._world, self._world.item()
        agent = host.life.agent if host.life is not None else None
        if item is None or item.stack != "pacemaker" or agent is None or world.accepts_loss(host, item.epoch):
            return
        told, last = agent.context.pacemaker.last_request, self._last
        if told is None or told.role != "primary":
            world.mistake(host, "D1", "it claims the lease, and Pacemaker has not promoted it")
        if self._stopped_without.get(host.name, host.life) is not host.life:
            world.mistake(host, "D7", "it claims the lease, and Pacemaker stopped it before its agent began")
        if item.mode != "async" or last is None or last.node == host.name:
            return
        writer = world.hosts[last.node]
        if writer.up or writer.boots != self._last_boot:
            return  # it may have reported its position
        if last.at - self._misses.get(host.name, last.at) > AWAY_S:
            world.mistake(host, "D4", f"it claims the lease, and was away while {last.node} wrote on")

    # Its rounds

    def _run(self) -> None:
        while True:
            self._world.scheduler.sleep(LOOK_S)
            members = self._with_quorum()
            if self.maintenance:
                self._stopped_without.clear()
                continue
            for host in self._world.in_service():
                if host.talks() and host not in members and self._started.get(host.name) == host.boots:
                    self._stop(host)
            if members:
                self._decide(members)

    def _with_quorum(self) -> list[Host]:
        """Whoever hears each other and has most votes; of two nodes one has the third vote."""
        world = self._world
        hosts = world.in_service()
        best: list[Host] = []
        for host in hosts:
            if host.talks():
                group = [h for h in hosts if h.talks() and self._hear(host, h)]
                if len(group) > len(best):
                    best = group
        if 2 * len(best) <= len(hosts) and len(hosts) != 2:
            return []
        for host in best:
            self._seen_at[host.name] = world.scheduler.now
            self._clean.discard(host.name)
        lost = world.scheduler.now - TOKEN_S
        return [h for h in hosts if self._seen_at.get(h.name, lost - 1) > lost] if best else []

    def _hear(self, a: Host, b: Host) -> bool:
        network = self._world.network
        return a is b or (network.passes(a.name, b.name) and network.passes(b.name, a.name))

    def _decide(self, members: list[Host]) -> None:
        for host in self._world.in_service():
            if host not in members and host.name not in self._clean and not self._fence(host, members):
                return
        for host in members:
            if host.name in self.in_standby_mode:
                if self._started.get(host.name) == host.boots:
                    self._stop(host)
                continue
            if self._started.get(host.name) != host.boots:
                self._adopt_or_start(host)
            self._monitor(host)
        self._promote_the_best([h for h in members if self._started.get(h.name) == h.boots])

    def _adopt_or_start(self, host: Host) -> None:
        found = self._ask(host, "monitor")
        if found is not None and found.code == 8:
            self._promoted = host.name
        elif found is None or (found.code != 0 and self._ask(host, "start") != DONE):
            return
        self._started[host.name] = host.boots

    def _fence(self, host: Host, members: list[Host]) -> bool:
        self.fences = True
        done = self._ask(self._dice.choice(members), "fence-off", host.name, within_s=60.0)
        self.fences = False
        if done is None or done.code != 0:
            return False
        self._clean.add(host.name)
        if self._promoted == host.name:
            self._promoted = ""
        return True

    def _monitor(self, host: Host) -> None:
        now = self._world.scheduler.now
        if now < self._asked_at.get(host.name, 0.0) + ASK_EVERY_S:
            return
        self._asked_at[host.name] = now
        found = self._ask(host, "monitor")
        if found is not None:
            self._answered_at[host.name] = now
            if found == NOT_RUNNING:  # an order to stop has arrived late
                self._stop(host)
            elif found.code == 0 and self._promoted == host.name:
                self._promoted = ""
                self._ask(host, "demote")
        elif now > self._answered_at.setdefault(host.name, now) + self.silent_s:
            self._stop(host)

    def _promote_the_best(self, members: list[Host]) -> None:
        now = self._world.scheduler.now
        fit = [h for h in members if self._score(h) >= 0]
        if not fit:
            return
        best = max(fit, key=lambda h: (self._score(h) + STICKINESS * (h.name == self._promoted), h.name))
        if best.name == self._promoted or now < self._changed_at + PLAN_S:
            return
        old = next((h for h in members if h.name == self._promoted), None)
        if old is not None:
            self._demote(old)
        if self._started.get(best.name) != best.boots:
            return  # it has booted meanwhile: the plan is dropped
        self._promoted = best.name
        self._promote(best)

    # Its orders

    def _promote(self, host: Host) -> None:
        world = self._world
        self._stopped_without.pop(host.name, None)
        if host.postgres.state is ServerState.STANDBY and self._restarts.random() < RESTARTS:
            host.postgres.crash()
            world.scheduler.sleep(LOOK_S)
        agent = host.life.agent if host.life is not None else None
        obeys = agent is not None and agent.context.pacemaker.decides()
        done = self._ask(host, "promote", within_s=2.0)
        if obeys and not self.maintenance and done not in (None, DONE):
            world.mistake(host, "D6", "it fails an order to promote, and Pacemaker would stop it for that")

    def _demote(self, host: Host) -> None:
        done = self._ask(host, "demote", within_s=STOP_S)
        if done is None or done.code != 0:
            host.postgres.crash()

    def _stop(self, host: Host) -> None:
        self._started.pop(host.name, None)
        if self._promoted == host.name:
            self._promoted = ""
        if not self._resource_agent_stops(host):
            self._world.mistake(
                host, "D7", "it fails an order to stop, and Pacemaker would fence it for that"
            )

    def _resource_agent_stops(self, host: Host) -> bool:
        """What roles/pacemaker/files/postgresql does, and whether it tells a success."""
        done = self._ask(host, "stop", within_s=self.stop_s)
        if done is None and host.up:
            self._stopped_without[host.name] = host.life
            host.run_files.pages[STATE_FILE] = json.dumps({"role": "stopped", "at": 0.0})
        if done != DONE and host.up:
            host.postgres.crash()
        return True

    def _ask(self, host: Host, what: str, node: str = "", within_s: float = 1.0) -> Answer | None:
        """None: its agent does not answer."""
        scheduler, box = self._world.scheduler, list[Answer]()
        until = scheduler.now + within_s
        life: Life | None = None
        while not box and host.up and scheduler.now < until:
            if host.life is not life or life is None:  # it begins anew: asked again
                life = host.life
                if life is not None and life.alive and life.agent is not None:
                    self._send(life, what, node, box)
                else:
                    life = None
            scheduler.sleep(0.05)
        return box[0] if box else None

    def _send(self, life: Life, what: str, node: str, box: list[Answer]) -> None:
        agent = life.agent
        assert agent is not None, "looked at right before"
        if what != "monitor":
            self._world.trace(life.host.name, "ordered", {"what": what, "node": node})
        life.spawn(
            "request",
            lambda: life.run_thread(lambda: box.append(Answer(*agent.ask_for_pacemaker(what, node)))),
        )


class SimPacemakerTools:
    """Implements `ports.Pacemaker` on one host."""

    def __init__(self, pacemaker: SimPacemaker, host: Host) -> None:
        self._pacemaker = pacemaker
        self._host = host

    def set_score(self, score: int, node: str = "") -> None:
        self._host.busy(0.005, 0.05)
        self._pacemaker.set_score(node or self._host.name, score)

    def set_maintenance_mode(self, off: bool) -> None:
        self._host.busy(0.005, 0.05)
        self._pacemaker.maintenance = off

    def membership(self, node: str) -> Membership | Unknown:
        return Unknown(f"nobody vouches for {node} in the simulation")

    def confirm_off(self, node: str) -> None:
        raise AssertionError(f"nobody vouches for {node} in the simulation")


class Stacks:
    """What happens to such a cluster alone. `change_stack.yml` may end at any step, and is repeated when the
    faults are over."""

    def __init__(self, world: World, dice: random.Random, faults: Faults) -> None:
        self._world = world
        self._dice = dice
        self._faults = faults

    def unleash(self, seconds: float) -> None:
        world, dice = self._world, self._dice
        if world.pacemaker is None:
            return
        item = world.item()
        if item is not None and item.mode == "async" and dice.random() < ALONE:
            stays_up = world.dice_for("standby mode").random() < NO_BOOT
            story = self._starts_alone if stays_up else self._boots_alone
            world.scheduler.after(dice.uniform(2.5, 4.0), story)
        elif item is None or item.stack == "agents" or dice.random() < CHANGES:
            at = dice.uniform(0.1, 0.8) * seconds
            world.scheduler.after(at, lambda: self._begin(2 * seconds))
        elif world.dice_for("timeouts of operations").random() < HANGS:
            hangs = partial(self._faults.strike_for, 12.0, "agent-hangs", self._faults.victim(), self._hangs)
            world.scheduler.after(2.5, hangs)
        elif (ends_dice := world.dice_for("ended agents")).random() < ENDS:
            away_s, victim = ends_dice.uniform(6.0, 14.0), self._faults.victim()
            ends = partial(self._faults.strike_for, away_s, "agent-ends", victim, self._ends)
            world.scheduler.after(2.5, ends)

    def _hangs(self, host: Host, seconds: float) -> Callable[[], None]:
        return self._outlasts_pacemaker(self._faults.agent_stopped(host, seconds))

    def _ends(self, host: Host, _: float) -> Callable[[], None]:
        if host.life is not None:
            host.life.kill()
        return self._outlasts_pacemaker(self._world.starter(host))

    def _outlasts_pacemaker(self, wake: Callable[[], None] | None) -> Callable[[], None]:
        """Make Pacemaker wait less until the agent is woken, because no fault of a run lasts a minute."""
        pacemaker = self._world.pacemaker
        assert pacemaker is not None, "only runs with one have a story of it"
        pacemaker.silent_s, pacemaker.stop_s = 2.0, 3.0

        def undo() -> None:
            pacemaker.silent_s, pacemaker.stop_s = SILENT_S, STOP_S
            if wake is not None:
                wake()

        return undo

    def _boots_alone(self) -> None:
        """The standbys die, the primary writes on and dies, too, and they come back without it."""
        if (primary := self._world.holding_host()) is None:
            return
        away_s = self._dice.uniform(AWAY_S + 0.2, AWAY_S + 1.5)
        self._take_standbys_away(primary, away_s, "stopped-by-a-person", self._stopped)
        self._world.scheduler.after(away_s, partial(self._faults.strike_by_name, "power-loss", primary, 25.0))

    def _starts_alone(self) -> None:
        """Pacemaker stops the standbys, and starts them again just after the primary is lost."""
        if (primary := self._world.holding_host()) is None:
            return
        away_s = self._dice.uniform(AWAY_S + 1.2, AWAY_S + 2.5)  # Pacemaker needs a moment to stop them
        self._take_standbys_away(primary, away_s, "standby-mode", self._in_standby_mode)
        if self._world.dice_for("how the primary is lost").random() < 0.5:
            lose = partial(self._faults.strike_by_name, "power-loss", primary, 25.0)
        else:
            lose = partial(self._faults.strike_for, 25.0, "stopped-by-a-person", primary, self._stopped)
        self._world.scheduler.after(away_s, lose)

    def _take_standbys_away(
        self, primary: Host, away_s: float, name: str, fault: Callable[[Host, float], Callable[[], None]]
    ) -> None:
        """Strike every other host. Each returns within a second after `away_s`."""
        for host in self._world.in_service():
            if host is not primary:
                self._faults.strike_for(away_s + self._dice.uniform(0.1, 1.0), name, host, fault)

    def _stopped(self, host: Host, _: float) -> Callable[[], None]:
        host.power_off()
        host.stopped = True

        def start() -> None:
            if host.stopped:
                host.power_on()
                self._world.starter(host)()

        return start

    def _in_standby_mode(self, host: Host, _: float) -> Callable[[], None]:
        pacemaker = self._world.pacemaker
        assert pacemaker is not None, "only runs with one have a story of it"
        pacemaker.in_standby_mode.add(host.name)
        return partial(pacemaker.in_standby_mode.discard, host.name)

    def _begin(self, seconds: float) -> None:
        self._faults.strike_for(seconds, "another-stack", self._faults.victim(), self._change)

    def _change(self, _: Host, __: float) -> Callable[[], None]:
        item = self._world.item()
        to = "agents" if item is not None and item.stack == "pacemaker" else "pacemaker"
        self._order(to)
        return lambda: self._until_done(to)

    def _until_done(self, to: str) -> None:
        pacemaker, item = self._world.pacemaker, self._world.item()
        assert pacemaker is not None, "only runs with one have a story of it"
        if item is not None and item.stack == to:
            pacemaker.maintenance = to == "agents"
            return
        self._order(to)
        self._world.scheduler.after(1.5, lambda: self._until_done(to))

    def _order(self, to: str) -> None:
        world = self._world
        assert world.pacemaker is not None, "only runs with one have a story of it"
        world.pacemaker.maintenance = True
        if world.pacemaker.fences:
            return  # `crm_resource --wait`
        life = self._dice.choice(world.in_service()).life
        if life is None or not life.alive or life.agent is None:
            return
        agent = life.agent

        def order() -> None:
            answer = give(agent, "stack", stack=to)
            world.trace(
                life.host.name, "stack-answer", {"to": to, "ok": answer["ok"], "why": answer.get("why")}
            )
            if answer["ok"] and to == "pacemaker" and world.pacemaker is not None:
                world.pacemaker.maintenance = False

        life.spawn("request", lambda: life.run_thread(order))
