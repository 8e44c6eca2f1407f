"""The agent of one node: its threads, and what others may ask of it.

Rounds are plain methods (`loop.round`, `keeper.round`, `router.round`); the threads here
only call them, so a simulation can call the very same on one thread.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Mapping
from dataclasses import replace

from failover_agent.core.failover.promotion import PromotionStatus
from failover_agent.core.failover.seals import Seal, Sealed
from failover_agent.core.lease.heartbeats import Heartbeat, HeartbeatAnswer
from failover_agent.core.lease.promises import Promise
from failover_agent.core.lease.relay import RouteChange
from failover_agent.core.model import (
    LEASE_SCHEMA_VERSION,
    LeaseItem,
    NodeReport,
    Server,
    ServerState,
    SyncProgress,
    Unknown,
    Version,
    WriteOutcome,
)
from failover_agent.core.monitoring.problems import problems
from failover_agent.core.requests import LocalOnly, OperatorRequest
from failover_agent.errors import AgentError
from failover_agent.runtime import archive
from failover_agent.runtime.assembly import build_context
from failover_agent.runtime.commands.command import CommandContext
from failover_agent.runtime.commands.registry import command_for
from failover_agent.runtime.context import AgentContext, Ports, Settings
from failover_agent.runtime.endpoint_router import EndpointRouter
from failover_agent.runtime.endpoints import PrimaryRouter
from failover_agent.runtime.journal import Journal
from failover_agent.runtime.loop import Loop
from failover_agent.runtime.observe import Observer
from failover_agent.runtime.pacemaker.answers import answer
from failover_agent.runtime.status import cluster_status
from failover_agent.runtime.threads import Threads, Workers

__all__ = ["Agent", "Ports", "Settings"]


class Agent:
    def __init__(
        self,
        ports: Ports,
        settings: Settings,
        fresh_token: Callable[[], str],
        *,
        workers: Workers | None = None,
        journal: Journal | None = None,
    ) -> None:
        workers = workers or Threads()
        journal = journal or Journal(ports.clock.wall)
        self.context: AgentContext = build_context(ports, settings, fresh_token, workers, journal)
        self.keeper = self.context.keeper
        self.observer = Observer(self.context)
        self.loop = Loop(self.context, self.observer)
        self.router = PrimaryRouter(self.context)
        self.endpoint_router = EndpointRouter(self.context, lambda: self.loop.seen)
        ports.peers.carry(self._epoch_held, self.keeper.heard_by)
        self._stopping = threading.Event()
        self._failure: BaseException | None = None
        self._keeper_seen = ports.clock.now()

    # Running

    def begin(self) -> None:
        """Take up what an earlier life left, and listen for what must not wait for a round."""
        self.endpoint_router.begin()
        self._undo_interrupted_start()
        self.keeper.adopt()
        self.context.readers.adopt()
        self.context.sealer.begin()
        self.context.ports.gate.watch(self.keeper.disturbed)
        self.context.ports.postgres.on_death(self.wake)
        self.context.ports.probes.start()
        self.context.ports.heartbeats.begin(
            self.keeper.heartbeat, self.heartbeat_sent_by, self.keeper.heartbeat_answered
        )
        self.keeper.on_renewal(self.context.ports.heartbeats.send)

    def _undo_interrupted_start(self) -> None:
        try:
            self.context.ports.postgres.undo_interrupted_start()
        except AgentError as error:
            self.context.journal.problem("taking back what an earlier start left", error)

    def run(self) -> None:
        """Run until `stop`. PostgreSQL, the gate and the lease are left as they are: a next life goes on.

        Raises what a thread died of; nothing is done about it here, the lease ends by itself.
        """
        self.begin()
        clock = self.context.ports.clock
        # A life that cannot end one round must not renew what an earlier one held: it would keep the
        # lease from everybody, start after start, and never serve.
        self.loop.round()
        self._keeper_seen = clock.now()
        self._spawn("keeper", self._keeper_round, self.keeper.waker, self.keeper.pause_s)
        self._spawn("router", self.router_round, self.context.routes_waker, self.router.pause_s)
        if self.endpoint_router.endpoints:
            self._spawn(
                "carriers", self.endpoint_router.round, threading.Event(), self.endpoint_router.pause_s
            )
        if self.context.way_out.kind:
            self._spawn(
                "way-out", self.context.way_out.round, threading.Event(), self.context.way_out.pause_s
            )
        self.context.ports.supervisor.ready("running")
        while not self._stopping.is_set():
            self.loop.round()
            self._tell_supervisor()
            clock.wait(self.context.waker, self.loop.pause_s())
            self.context.waker.clear()
        if self._failure is not None:
            raise self._failure
        self.keeper.leave(for_good=self.context.ports.supervisor.ends_for_good())

    def stop(self) -> None:
        self._stopping.set()
        for waker in (self.context.waker, self.keeper.waker, self.context.routes_waker):
            waker.set()

    def wake(self) -> None:
        """The next round begins at once: something changed."""
        self.context.wake()

    def router_round(self) -> None:
        self.router.round()
        self.router.look_at_interface()
        self.context.unfencer.round()
        self.observer.reaches_ec2 = self.router.reaches_ec2()

    def _keeper_round(self) -> None:
        self.keeper.round()
        self._keeper_seen = self.context.ports.clock.now()

    def _spawn(
        self, name: str, work: Callable[[], None], waker: threading.Event, pause_s: Callable[[], float]
    ) -> None:
        clock = self.context.ports.clock

        def rounds() -> None:
            try:
                while not self._stopping.is_set():
                    work()
                    clock.wait(waker, pause_s())
                    waker.clear()
            except BaseException as error:  # impossible by design: end the process, systemd starts anew
                self.context.journal.event("fatal", thread=name, why=repr(error))
                self._failure = error
                self.stop()

        self.context.workers.start(name, rounds)

    def _tell_supervisor(self) -> None:
        """The loop runs; say that we live only if the keeper does, too."""
        silent_s = self.context.ports.clock.now() - self._keeper_seen
        if silent_s <= 2 * self.context.settings.timings.ttl_s:
            self.context.ports.supervisor.alive(self.loop.rule)

    # What others ask

    def report(self) -> NodeReport:
        """This node, looked at now."""
        return self._report_of(self.context.ports.postgres.observe())

    def report_to(self, name: str, epoch: int) -> NodeReport:
        """The same for member `name`, which says that it holds the lease in `epoch` (F1, F6).

        Noted first: a seal given before shows in the report, one given later waits. That this life has read
        the epoch is looked at last: a seal ends only after a later one was read, so no end of it is missed.

        → db2 slept, db1 and db3 sealed, db1 claimed, db3 read that and was sealed no more: db2 woke, took
        db3's answer for proof that nobody had claimed, and opened beside db1.
        """
        self.context.sealer.hear(name)
        report = self.report()
        return replace(report, noted=self._noted(epoch))

    def report_to_standby(self) -> NodeReport:
        """The same for a member that may have to take this node's clients over (R2)."""
        report = self.report()
        return replace(report, clients=self.context.connection_reset.told()) if report.serving else report

    def heartbeat_sent_by(self, name: str, heartbeat: Heartbeat) -> HeartbeatAnswer:
        """`report_to` in small: the same is noted, and looked at in the same order (F1, F6)."""
        sealer = self.context.sealer
        sealer.hear(name)
        self.observer.heartbeat_sent(heartbeat)
        sealed, patience_s = sealer.sealed_version(), sealer.suspects_after_s()
        return HeartbeatAnswer(self.context.me, self._noted(heartbeat.epoch), sealed, patience_s)

    def _noted(self, epoch: int) -> int:
        return epoch if self.observer.last_epoch == epoch else 0

    def _epoch_held(self) -> int:
        mine = self.keeper.mine()
        return mine.epoch if mine else 0

    def _report_of(self, server: Server | Unknown) -> NodeReport:
        settings = self.context.settings
        is_primary = isinstance(server, Server) and server.state is ServerState.PRIMARY
        never, stands_back = settings.nofailover or self._is_abandoned(), self.context.jobs.stands_back()
        return NodeReport(
            name=settings.me.name,
            az=settings.me.az,
            instance_id=settings.me.instance_id,
            server=server,
            epoch=self.observer.last_epoch,
            holds_lease=self.keeper.mine() is not None,
            doing=self.context.jobs.doing(),
            reaches_ec2=self.router.reaches_ec2(),
            reads_store=self.observer.reads_store(),
            nofailover=never or stands_back,
            replay_delay_min=settings.replay_delay_min,
            stands_back=stands_back and not never,
            priority=settings.priority,
            version=settings.version,
            serving=is_primary and self.keeper.holds(self.keeper.serving_epoch()),
            interface_id=settings.interface_id,
            rejoins=bool(self.context.jobs.permit_from),
            sync=self._sync(is_primary),
            incarnation=self.context.incarnation.told(),
            sealed=self.context.sealer.sealed_version(),
            reads_open=self.keeper.gate.reads_open(self.context.ports.clock.now()),
            health=self.context.monitor.health,
            kept=self.context.slots.told,
            promised=self.keeper.promises.epoch(),
            paused=bool(self.observer.item and self.observer.item.paused),
            suspects_after_s=self.context.sealer.suspects_after_s(),
            way_out=self.context.way_out.told(),
            carries=self.endpoint_router.here,
            led=self.endpoint_router.told,
            pooler=self.endpoint_router.pooler,
            knows_schema=LEASE_SCHEMA_VERSION,
            archiving=self.context.slots.archiving,
        )

    def _sync(self, is_primary: bool) -> SyncProgress | None:
        mine = self.keeper.mine()
        if mine is None or not is_primary or mine.item.mode == "async":
            return None
        return self.context.synchroniser.progress

    def _is_abandoned(self) -> bool:
        return self.observer.standing is PromotionStatus.ABANDONED

    def cluster(self) -> dict[str, object]:
        """What `failoverctl status --json` prints."""
        found = cluster_status(self.context, self.observer, self.router, self.report())
        order = self.context.restores.order
        found |= {"restore": order.plain() if order else None, "rule": self.loop.rule}
        return found | {"problems": [error.fields() for error in self.problems()]}

    def problems(self) -> tuple[AgentError, ...]:
        """What of this node a person should know or repair, each once, by class and fields."""
        seen = self.loop.seen
        found = problems(seen, self.context.settings.cluster) if seen is not None else ()
        context = self.context
        found = (*found, *context.fencer.problems(self.keeper.mine()), *context.unfencer.problems())
        found = (*found, *self.router.problems(), *context.way_out.problems())
        told = {(type(e).__name__, e.object, e.value): e for e in (*found, *context.journal.problems())}
        return tuple(told.values())

    def vote(self, asked: Seal) -> str:
        """Why this node would not seal; empty when it would (F1)."""
        return self.context.sealer.vote(asked)

    def seal(self, asked: Seal) -> Sealed:
        """Take nothing more from the old primary, and say how far this node's WAL goes. Raises AgentError."""
        answer = self.context.sealer.seal(asked)
        self.wake()  # it may be this node's turn to claim: it need not find out at its next poll
        return answer

    def promise(self, asked: Promise) -> str:
        """Why this node does not promise the holder that asks not to claim; empty when it has (P1)."""

        def seen() -> tuple[tuple[int, int], int, LeaseItem | None]:
            # In this order: a later epoch is learnt before it ends a seal, as in `report_to` (F6).
            return self.context.sealer.sealed_version(), self.observer.last_epoch, self.observer.item

        return self.keeper.promise(asked, seen)

    def relay_write(self, asker: str, item: LeaseItem, only_if: Version) -> WriteOutcome:
        """Carry a holder's own write of the lease, unchanged (P4). Raises PeerRefused."""
        return self.context.relay.write(asker, item, only_if)

    def relay_targets(self, vip: str) -> Mapping[str, str] | Unknown:
        """Look at the route tables for a peer. Raises PeerRefused."""
        return self.context.relay.targets(vip)

    def relay_point(self, asker: str, change: RouteChange) -> Unknown | None:
        """Change a route for the holder, while its lease lasts (R1). Raises AgentError."""
        return self.context.relay.point(asker, change)

    def grant_rejoin(self, name: str) -> bool:
        """Whether node `name` may do, or go on with, what cannot be undone: one at a time (N5)."""
        granted = self.context.rejoin_permit.grant(name)
        if not granted:
            self.wake()  # it may have to leave the sync set first, and asks again
        return granted

    def may_archive(self, name: str) -> dict[str, object]:
        return archive.may_archive(self.context, name)

    def may_restore(self, name: str, segment_bytes: int) -> dict[str, object]:
        return archive.may_restore(self.context, name, segment_bytes)

    def may_back_up(self) -> dict[str, object]:
        return archive.may_back_up(self.context)

    def ask_for_pacemaker(self, what: str, node: str) -> tuple[int, str]:
        """What this node's Pacemaker orders or asks: an exit code of the OCF standard, and why."""
        return answer(self.context, what, node)

    def order(self, order: OperatorRequest, *, from_member: bool) -> dict[str, object]:
        """Carry out what a person wants, or have the node do it that must; returns when it is done.

        Raises Impossible, OnlyHere, and ValueError where a word is not of its kind.
        """
        members = [m.name for m in (self.context.settings.me, *self.context.settings.others)]
        command = command_for(order, members)
        if command.only_here and from_member:
            raise LocalOnly
        return command.give(CommandContext(self.context, order, self.loop.seen, self.observer.holder_name))
