"""Operators order major upgrades while faults strike, and what must hold meanwhile (U1).

Seeds from `FIRST_SEED` on do nothing else, and nor do some of those with replicas, so changing this shifts
no other run.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from failover_agent import killpoints
from failover_agent.core.facts.upgrading import SWITCH_S
from failover_agent.core.model import LeaseItem, ServerState
from tests.sim import replicas
from tests.sim import wal as w
from tests.sim.backlogs import roles
from tests.sim.commits import RUNNING
from tests.sim.host import Host
from tests.sim.major_upgrade import FIRST_VERSION, Catalogs, SimUpgrade
from tests.sim.network import Way
from tests.sim.pausing import Pauses
from tests.sim.seeds import FIRST_SLOW_SEED
from tests.support import major_upgrade as points
from tests.support.requests import give

if TYPE_CHECKING:
    from tests.sim.faults import Faults
    from tests.sim.faults_network import Undo
    from tests.sim.world import World

FIRST_SEED = 1_000_000
NODES = (2, 2, 3, 3, 3, 3, 4)
STORY_S = 12.0  # an undisturbed upgrade takes less
REPLAY_S = 0.1
# In the order in which an upgrade passes them. The moments around the commit are drawn more often.
POINTS = (
    *points.BEFORE_THE_COMMIT[:4],
    *("upgrade-stopped-before-link", "begun-before-pg-upgrade", "upgraded-before-bundle"),
    *("synced-before-built", "upgrade-run-before-note", "disabled-before-link", "upgrade-linked-before-note"),
    *("upgrade-built-before-commit",) * 5,
    *("upgrade-committed-before-switch",) * 2,
    *("upgrade-noted-before-switch", "switched-before-unit", *points.AFTER_THE_COMMIT[2:]),
)
IN_AN_UNDO = (*points.IN_AN_UNDO, "removed-before-enabled")
FAULTS = (
    *("agent-killed", "power-loss") * 4,
    *("answers-lost", "zombie-writes", "store-away", "store-away-for-all", "isolated") * 2,
    *("store-flaky", "store-slow", "link-cut", "lossy", "pause", "agent-stopped", "power-loss-of-all"),
    *("postmaster-dies", "receiver-dies", "lags", "replay-blocked", "starts-fail", "slow-postgres"),
    *("disk-hangs", "switchover", "step-fails", "step-fails"),
)


def happen_at(seed: int) -> bool:
    return FIRST_SEED <= seed < FIRST_SLOW_SEED and (seed < replicas.FIRST_SEED or seed % 5 == 0)


class Upgrades:
    def __init__(self, world: World) -> None:
        self._world = world
        self._dice = world.dice_for("major upgrades")
        self._made: dict[str, Catalogs] = {}
        self.version = FIRST_VERSION  # of the data that the lease names
        self.wanted = FIRST_VERSION
        self.ports = {
            name: SimUpgrade(world, host, self._made, world.dice_for(f"upgrade of {name}"))
            for name, host in world.hosts.items()
        }
        self._served_wrongly: set[str] = set()
        for host in world.hosts.values():
            host.on_change = self._look
        self._replay()

    def _replay(self) -> None:
        """Replay what a stopping primary sent last. Other runs promote, and so replay, soon after."""
        self._world.scheduler.after(REPLAY_S, self._replay)
        for host in self._world.hosts.values():
            if host.talks() and host.postgres.state is ServerState.STANDBY and not host.postgres.streaming:
                host.postgres.replay()

    # What operators do

    def prepare(self) -> None:
        """Prepare every node for the next version, and perhaps hold one standby back."""
        self.wanted = self.version + 1
        for port in self.ports.values():
            port.to_version = self.wanted
        standbys, item = roles(self._world)[1], self._world.item()
        assert item is not None
        if self._dice.random() < 0.3 and (item.mode != "strict" or len(standbys) == 2):
            self.ports[self._dice.choice(standbys).name].hold_back = True

    def is_held_back(self, host: Host) -> bool:
        return self.ports[host.name].hold_back and self.version == self.wanted

    def let_all_join(self) -> None:
        for port in self.ports.values():
            port.hold_back = False

    def order(self, limit_s: float) -> None:
        """Give the command on the primary. It may be refused."""
        world, primary = self._world, roles(self._world)[0]
        life = primary.life if primary is not None else None
        if life is None or not life.alive or life.agent is None:
            return
        agent = life.agent

        def order() -> None:
            answer = give(agent, "upgrade", limit_s=limit_s)
            world.trace(life.host.name, "upgrade-answer", {"ok": answer["ok"], "why": answer.get("value")})

        life.spawn("request", lambda: life.run_thread(order))

    def insist(self) -> None:
        """Repeat the command without faults until the upgrade is committed."""
        world = self._world
        for _ in range(4):
            primary = roles(world)[0]
            if primary is not None:
                self.ports[primary.name].hold_back = False
            self.order(60.0)
            if world.run(STORY_S, lambda: self.version == self.wanted):
                return
        world.mistake(world.in_service()[0], "U1", "a healthy cluster is not upgraded")

    def are_over(self) -> bool:
        """Whether every node runs the lease's version, unless it is held back, and has closed its part."""
        item = self._world.item()
        for host in self._world.in_service():
            agent = host.life.agent if host.life is not None else None
            if self.is_held_back(host):
                continue
            if agent is None or agent.context.upgrades.is_open():
                return False
            if self.ports[host.name].version != self.version:
                return False
        return item is not None and not item.is_upgrading

    # What goes wrong

    def run(self, faults: Faults) -> None:
        """Order an upgrade on this healthy cluster, with faults at its steps or at any time."""
        dice = self._dice
        stories = (
            *(self._faults_at_its_steps,) * 4,
            *(self._among_the_usual_faults, self._the_primary_dies_for_good) * 2,
            *(
                self._while_failover_is_paused,
                self._the_commit_is_confirmed_late,
                self._a_standby_falls_behind,
            ),
        )
        story = dice.choice(stories)
        self._world.trace("", "story", {"what": story.__name__.lstrip("_")})
        story(faults, STORY_S + dice.uniform(0, 2) * min(self._world.timings.ttl_s, 10.0))

    def _faults_at_its_steps(self, faults: Faults, seconds: float) -> None:
        dice, world = self._dice, self._world
        self._arm(faults, dice.randrange(len(POINTS)))
        for _ in range(dice.choice((0, 0, 1, 2))):
            world.scheduler.after(dice.uniform(0, STORY_S), lambda: self._strike(faults, faults.victim()))
        self.order(dice.choice((3.0, 10.0, 60.0, 60.0)))
        world.run(seconds)

    def _among_the_usual_faults(self, faults: Faults, seconds: float) -> None:
        faults.unleash(seconds)
        for _ in range(3):
            self.order(10.0)
            self._world.run(seconds / 3)

    def _while_failover_is_paused(self, faults: Faults, seconds: float) -> None:
        pauses = Pauses(self._world, self._dice, faults)
        faults.strike_for(2 * seconds, "failover-paused", faults.victim(), pauses.pause)
        self._world.run(1.0)
        self._faults_at_its_steps(faults, seconds)

    def _the_commit_is_confirmed_late(self, faults: Faults, seconds: float) -> None:
        """The answer to the resent commit arrives while the loop is halfway through its observations."""
        dice, world, primary = self._dice, self._world, self._primary()
        length = dice.uniform(1.0, 3.0) * world.timings.request_timeout_s

        def unanswered(host: Host, _: float) -> Undo:
            host.addresses.slow_s = dice.uniform(0.2, 0.8)
            world.scheduler.after(length + 2.0, partial(setattr, host.addresses, "slow_s", 0.0))
            slow = Way(slow_s=0.45 * world.timings.request_timeout_s)
            world.scheduler.after(length + 2.0, faults.way(world.network.store_ways, host.name, slow))
            return faults.way(world.network.store_ways, "", Way(lost_answers=1.0))

        strike = partial(faults.strike_for, length, "commit-unanswered", primary, unanswered)
        killpoints.arm("upgrade-built-before-commit", strike)
        self.order(60.0)
        world.run(seconds)

    def _a_standby_falls_behind(self, faults: Faults, seconds: float) -> None:
        """It misses the last commits or the shutdown checkpoint, and its agent still takes part."""
        dice, world = self._dice, self._world
        standby = dice.choice(roles(world)[1])

        def cut_off(host: Host, _: float) -> Undo:
            host.postgres.dropped, host.postgres.streaming = self._primary().name, False
            return partial(setattr, host.postgres, "dropped", "")

        strike = partial(faults.strike_for, STORY_S + seconds, "stream-cut", standby, cut_off)
        killpoints.arm("upgrade-ordered-before-lease", strike)
        self.order(60.0)
        world.run(STORY_S + seconds, lambda: self.version == self.wanted)

    def _lags_too_far(self, host: Host) -> bool:
        """True if async mode forbids the node to claim the old version's lease (S9)."""
        item, wal = self._world.item(), host.postgres.wal
        if item is None or wal is None or item.mode != "async":
            return False
        return item.lsn - wal.flushed > self._world.lag_limit_bytes

    def _the_primary_dies_for_good(self, faults: Faults, _: float) -> None:
        """A standby takes over without it: with the old version before the commit, else with the new."""
        world, primary = self._world, self._primary()
        before_commit_s = 40 + 6 * world.slowest.ttl_s
        after_commit_s = SWITCH_S + 25 + 6 * world.slowest.ttl_s  # the standbys wait for the primary's claim

        def die() -> None:
            faults.strike_by_name("power-loss", primary, 2 * after_commit_s)
            world.scheduler.sleep(0.0)

        killpoints.arm(self._dice.choice(POINTS), die)
        self.order(60.0)
        world.run(STORY_S, lambda: not primary.up)
        others = [host for host in world.in_service() if host is not primary]
        if primary.up or all(self.is_held_back(host) or self._lags_too_far(host) for host in others):
            return

        bound_s = after_commit_s if self.version == self.wanted else before_commit_s
        if not world.run(bound_s, lambda: any(h.postgres.state is ServerState.PRIMARY for h in others)):
            world.mistake(primary, "U1", "it dies during an upgrade, and no standby takes over")
        world.run(self._dice.uniform(0, 3))

    def _primary(self) -> Host:
        primary = roles(self._world)[0]
        assert primary is not None, "a story begins on a healthy cluster"
        return primary

    def _arm(self, faults: Faults, index: int, point: str = "") -> None:
        """Strike whoever next passes the point, or another node; then perhaps again at a later point."""
        dice, world = self._dice, self._world

        def strike() -> None:
            task = world.scheduler.current
            assert task is not None
            world.trace(task.actor.name, "passes", {"point": point or POINTS[index]})
            if dice.random() < 0.3:
                self._arm(faults, index, dice.choice(IN_AN_UNDO))
            elif dice.random() < 0.6 and index + 1 < len(POINTS):
                self._arm(faults, dice.randrange(index + 1, len(POINTS)))
            for _ in range(dice.choice((1, 1, 2))):
                here = dice.random() < 0.7
                self._strike(
                    faults, world.hosts[task.actor.name] if here else dice.choice(world.in_service())
                )
            world.scheduler.sleep(0.0)  # for good, if its process is gone

        killpoints.arm(point or POINTS[index], strike)

    def _strike(self, faults: Faults, host: Host) -> None:
        name = self._dice.choice(FAULTS)
        length = (
            self._world.timings.ttl_s * self._dice.choice((0.1, 0.4, 1.0, 2.5)) * self._dice.uniform(0.5, 1.5)
        )
        if name == "step-fails":
            faults.strike_for(length, name, host, self._step_fails)
        else:
            faults.strike_by_name(name, host, length)

    def _step_fails(self, host: Host, _: float) -> Undo:
        port = self.ports[host.name]
        port.fails = self._dice.choice(("build", "undo", "switch"))
        return partial(setattr, port, "fails", "")

    # What must hold

    def _look(self, host: Host) -> None:
        """Only the version that the lease names ever runs, so two versions never serve at once."""
        self._world.windows.look(host)
        if host.replica:  # it is not linked, and serves readers until it learns of the commit (S11)
            return
        runs = self.ports[host.name].version
        if runs != self.version and host.postgres.state in RUNNING and host.name not in self._served_wrongly:
            self._served_wrongly.add(host.name)
            self._world.mistake(host, "U1", f"version {runs} runs while the lease names {self.version}")

    def landed(self, host: Host, before: LeaseItem, item: LeaseItem) -> None:
        world = self._world
        if item.system_identifier != before.system_identifier and before.system_identifier:
            self._committed(host, before, item)
        if item.epoch > before.epoch and self._made:
            if before.is_upgrading:
                world.mistake(host, "U1", "it claims a lease that names an upgrade under way")
            if self.ports[host.name].version != self.version or host.postgres.wal is None:
                world.mistake(host, "U1", "it claims the lease without the data that it names")

    def _committed(self, holder: Host, before: LeaseItem, item: LeaseItem) -> None:
        """Whoever may claim is built, and whoever is built has every acknowledged commit, in any mode."""
        world = self._world
        if not before.is_upgrading:
            world.mistake(holder, "U1", "the system identifier changes without an upgrade under way")
        self.version = self.wanted
        for name, port in self.ports.items():
            host = world.hosts[name]
            if port.new is not None and port.built() == item.system_identifier:
                if missing := world.acked.keys() - w.commits_of(port.new[1]) - world.lost:
                    world.mistake(host, "U1", f"its new directory lacks the commits {sorted(missing)}")
            elif host is holder or (item.mode != "async" and name in item.may_claim):
                world.mistake(host, "U1", "the commit lets it claim, and it is not built")
            if host.member:
                self._look(host)

    def touched(self, host: Host, what: str) -> None:
        """The data of `host` is about to be replaced."""
        if self.ports[host.name].version != self.version or self.ports[host.name].new is not None:
            self._world.mistake(host, "U1", f"its {what} begins over the old version's directory")
