"""Start a major upgrade on the primary, once every node is ready for it (U1). The rules drive the rest."""

from __future__ import annotations

import threading
from collections.abc import Collection, Iterator, Mapping

from failover_agent.core.model import LeaseItem, NodeReport, Server, Unknown
from failover_agent.core.replication.sync_choice import least_acknowledgements
from failover_agent.core.requests import OperatorRequest
from failover_agent.core.upgrade.upgrading import LeaseUpgrade, Upgrading
from failover_agent.errors import AgentError, UpgradeRefused
from failover_agent.killpoints import crash_point
from failover_agent.runtime.commands.command import Command, CommandContext, impossible, member
from failover_agent.runtime.context import AgentContext

ASK_S = 5.0
REPLAY_BYTES = 64 << 20  # a standby with a larger backlog would replay it while clients wait
CHECKPOINT_S = 20.0  # for a standby's restartpoint; without it, its shutdown only takes longer


class Upgrade(Command):
    """Starts an upgrade. With `node`, only asks what that node is prepared for; with `check`, only checks.

    It runs on the request's thread. `_ordering` lets only one of two simultaneous requests save its plan.
    """

    kind = "upgrade"
    within_s = 100.0
    no_node_error = UpgradeRefused
    in_a_pair = "Run `primacy upgrade --partner PARTNER_INVENTORY` on the controller."

    def __init__(self) -> None:
        self._ordering = threading.Lock()

    def does(self, request: OperatorRequest) -> str:  # noqa: ARG002  # inherited
        return "upgrade PostgreSQL"

    def works_in_a_pair(self, request: OperatorRequest) -> bool:  # noqa: ARG002  # inherited
        return False

    def check(self, request: OperatorRequest, members: Collection[str]) -> None:
        limit_s = request.words.get("limit_s")
        if request.text("node"):
            member(request, "node", members)
        elif isinstance(limit_s, bool) or not isinstance(limit_s, int | float) or not 0 < limit_s < 1e6:
            raise impossible("limit_s", repr(limit_s), "a positive number of seconds")

    def acts_here(self, call: CommandContext) -> bool:
        node = call.request.text("node")
        return node == call.context.me if node else super().acts_here(call)

    def acts_elsewhere(self, call: CommandContext) -> str:
        return call.request.text("node") or call.holder

    def execute(self, call: CommandContext) -> dict[str, object]:
        """Return once the request is saved, or at once if an upgrade is under way."""
        context = call.context
        words = call.request.words
        if call.request.text("node"):
            if words.get("checkpoint") is True:
                context.ports.postgres.checkpoint()
            return _prepared(context)

        if context.upgrades.is_open() and context.upgrades.part is not None:
            return _response(context.upgrades.part, begun=False)
        part = self._planned(call)
        if words.get("check") is True:
            return _response(part, begun=False)

        self._write_dirty_pages(call, part)
        part = self._planned(call)
        with self._ordering:
            if context.upgrades.is_open() and context.upgrades.part is not None:
                return _response(context.upgrades.part, begun=False)
            context.upgrades.take(part)
        crash_point("upgrade-ordered-before-lease")
        context.wake()
        return _response(part, begun=True)

    def _write_dirty_pages(self, call: CommandContext, part: Upgrading) -> None:
        """Checkpoint everywhere while clients are served. Refuses if the command may have timed out."""
        ports = call.context.ports
        began = ports.clock.now()
        ports.postgres.checkpoint()
        for name in (*part.links, *part.keeps):
            ready = OperatorRequest(self.kind, {"node": name, "checkpoint": True})
            ports.peers.forward(name, ready, CHECKPOINT_S, again=True)
        ports.postgres.checkpoint()  # for what was written meanwhile

        took_s = ports.clock.now() - began
        if took_s > self.within_s - 2 * ASK_S:
            raise self._no(call, [f"the checkpoints took {took_s:.0f} s; wait for a time with fewer writes"])

    def _planned(self, call: CommandContext) -> Upgrading:
        """Return the primary's part. Raises UpgradeRefused, with every reason."""
        context = call.context
        held_lease = call.context.keeper.held_lease()
        own = _prepared(context)
        if held_lease is None or context.keeper.serving_epoch() != held_lease.epoch:
            raise self._no(call, [f"{context.me} is not serving clients"])

        found = list(_why_not_here(call, held_lease.item, own))
        reports = {}
        held = set()
        for name in sorted(other.name for other in context.settings.others):
            peer = context.ask(name) or context.ask(name)
            if peer is None:
                found.append(f"the agent of {name} does not answer")
            elif why := _why_not_standby(context, peer.report):
                found.append(why)
            else:
                reports[name] = peer.report
                theirs = context.ports.peers.forward(
                    name, OperatorRequest(self.kind, {"node": name}), ASK_S, again=True
                )
                found += _why_not_prepared(name, theirs, own)
                if not isinstance(theirs, Unknown) and theirs.get("hold_back"):
                    held.add(name)

        prompt = [name for name, report in reports.items() if not report.replay_delay_min]
        links = tuple(name for name in prompt if name not in held)
        if not found:
            found = list(_why_not_strict(context, held_lease.item, [reports[name] for name in links]))
        if found:
            raise self._no(call, found)

        attempt = f"{context.ports.clock.wall():.3f}"
        plan = LeaseUpgrade(
            attempt,
            held_lease.epoch,
            held_lease.item.system_identifier,
            context.settings.postgres_version,
            int(str(own["to_version"])),
        )
        keeps = tuple(name for name in prompt if name in held)
        return Upgrading(plan, context.me, links, keeps, float(str(call.request.words["limit_s"])))

    def _no(self, call: CommandContext, found: list[str]) -> AgentError:
        return self.refused(
            call.request,
            "; ".join(found),
            expected="a healthy cluster whose nodes are all prepared for the same version",
            hint=UpgradeRefused.remedy,
            error=UpgradeRefused,
        )


def _prepared(context: AgentContext) -> dict[str, object]:
    prepared = context.ports.upgrade.prepared() if context.ports.upgrade else None
    return {
        "ok": True,
        "to_version": prepared.to_version if prepared else 0,
        "hold_back": bool(prepared and prepared.hold_back),
    }


def _response(part: Upgrading, *, begun: bool) -> dict[str, object]:
    plan = part.plan
    versions = {"from_version": plan.from_version, "to_version": plan.to_version}
    return {"ok": True, "begun": begun, "attempt": plan.attempt, "links": list(part.links), **versions}


def _why_not_here(call: CommandContext, item: LeaseItem, own: Mapping[str, object]) -> Iterator[str]:
    context = call.context
    restore = call.context.restores.request
    if not own["to_version"]:
        yield f"{context.me} is not prepared"
    if own["hold_back"]:
        yield f"{context.me} is the primary, and cannot be held back"
    if restore is not None and not restore.is_over:
        yield f"a restore to {restore.until} is in progress on {context.me}"
    if context.pending.switchover() is not None:
        yield f"a switchover from {context.me} is in progress"
    if job := context.jobs.doing():
        yield f"{context.me} is busy: {job}"
    if context.keeper.extended_by():
        yield f"{context.me} cannot reach DynamoDB"
    if item.is_upgrading:
        yield "the last attempt is still being undone"
    if context.slots.archiving is not None and context.slots.archiving.failing:
        yield f"{context.me} fails to archive its WAL"


def _why_not_standby(context: AgentContext, report: NodeReport) -> str:
    name = report.name
    server = report.server
    is_upgrading = report.upgrading is not None and not report.upgrading.is_over
    if report.doing or is_upgrading:
        return f"{name} is busy: {report.doing or 'it has not finished the last upgrade'}"
    if not report.reads_store:
        return f"{name} cannot reach DynamoDB"

    if report.replay_delay_min:
        return ""  # it is cloned or held back
    if not isinstance(server, Server) or not server.streaming or server.upstream != context.me:
        return f"{name} is not streaming from {context.me}"
    if server.held or server.replay_waits:
        return f"replay is paused on {name}"
    primary = context.ports.postgres.observe()
    lag = primary.received_lsn - server.replayed_lsn if isinstance(primary, Server) else 0
    return f"{name} has {lag / 2**20:.0f} MB of WAL to replay" if lag > REPLAY_BYTES else ""


def _why_not_prepared(
    name: str, theirs: Mapping[str, object] | Unknown, own: Mapping[str, object]
) -> list[str]:
    if isinstance(theirs, Unknown) or not theirs.get("ok"):
        why = theirs.why if isinstance(theirs, Unknown) else theirs.get("why")
        return [f"{name} did not say whether it is prepared ({why})"]
    if not theirs["to_version"]:
        return [f"{name} is not prepared"]
    if own["to_version"] not in (0, theirs["to_version"]):
        return [f"{name} is prepared for version {theirs['to_version']}, the primary for {own['to_version']}"]
    return []


def _why_not_strict(context: AgentContext, item: LeaseItem, linked: list[NodeReport]) -> Iterator[str]:
    """In strict mode the new primary admits no client until enough standbys stream."""
    needed = least_acknowledgements(len(context.settings.others), context.settings.most_members)
    fit = [report for report in linked if report.in_cooldown or not report.nofailover]
    if item.mode == "strict" and len(fit) < needed:
        left_out = sorted({other.name for other in context.settings.others} - {report.name for report in fit})
        yield f"mode strict needs {needed} upgraded standbys, and cannot count on {', '.join(left_out)}"


COMMAND = Upgrade()
