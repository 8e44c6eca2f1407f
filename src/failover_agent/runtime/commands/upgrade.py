"""Start a major upgrade on the primary, once every node is ready for it (U1). The rules drive the rest."""

from __future__ import annotations

import threading
from collections.abc import Collection, Iterator, Mapping

from failover_agent.core.lease.lease_writes import UPGRADE_SCHEMA_VERSION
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
    """Starts an upgrade. With `node`, only asks what that node is prepared for; with `check`, only checks."""

    kind = "upgrade"
    within_s = 100.0
    nobody = UpgradeRefused
    in_a_pair = "Run `primacy upgrade --partner INVENTORY` on the controller."

    def __init__(self) -> None:
        self._ordering = threading.Lock()

    def does(self, order: OperatorRequest) -> str:  # noqa: ARG002  # inherited
        return "upgrade PostgreSQL"

    def works_in_a_pair(self, order: OperatorRequest) -> bool:  # noqa: ARG002  # inherited
        return False

    def check(self, order: OperatorRequest, members: Collection[str]) -> None:
        limit_s = order.words.get("limit_s")
        if order.text("node"):
            member(order, "node", members)
        elif isinstance(limit_s, bool) or not isinstance(limit_s, int | float) or not 0 < limit_s < 1e6:
            raise impossible("limit_s", repr(limit_s), "a positive number of seconds")

    def acts_here(self, asked: CommandContext) -> bool:
        node = asked.order.text("node")
        return node == asked.context.me if node else super().acts_here(asked)

    def acts_elsewhere(self, asked: CommandContext) -> str:
        return asked.order.text("node") or asked.holder

    def carry_out(self, asked: CommandContext) -> dict[str, object]:
        """Return once the order is saved, or at once if an upgrade is under way."""
        context, words = asked.context, asked.order.words
        if asked.order.text("node"):
            if words.get("checkpoint") is True:
                context.ports.postgres.checkpoint()
            return _prepared(context)
        if context.upgrades.is_open() and context.upgrades.part is not None:
            return _told(context.upgrades.part, begun=False)
        part = self._planned(asked)
        if words.get("check") is True:
            return _told(part, begun=False)
        self._write_dirty_pages(asked, part)
        part = self._planned(asked)
        with self._ordering:
            if context.upgrades.is_open() and context.upgrades.part is not None:
                return _told(context.upgrades.part, begun=False)
            context.upgrades.take(part)
        crash_point("upgrade-ordered-before-lease")
        context.wake()
        return _told(part, begun=True)

    def _write_dirty_pages(self, asked: CommandContext, part: Upgrading) -> None:
        """Checkpoint everywhere while clients are served. Refuses if the command may have timed out."""
        ports = asked.context.ports
        began = ports.clock.now()
        ports.postgres.checkpoint()
        for name in (*part.links, *part.keeps):
            ready = OperatorRequest(self.kind, {"node": name, "checkpoint": True})
            ports.peers.forward(name, ready, CHECKPOINT_S, again=True)
        ports.postgres.checkpoint()  # for what was written meanwhile
        if (took_s := ports.clock.now() - began) > self.within_s - 2 * ASK_S:
            raise self._no(asked, [f"the checkpoints took {took_s:.0f} s; wait for a time with fewer writes"])

    def _planned(self, asked: CommandContext) -> Upgrading:
        """Return the primary's part. Raises UpgradeRefused, with every reason."""
        context, mine = asked.context, asked.context.keeper.mine()
        own = _prepared(context)
        if mine is None or context.keeper.serving_epoch() != mine.epoch:
            raise self._no(asked, [f"{context.me} is not serving clients"])
        found, reports, held = list(_why_not_here(asked, mine.item, own)), {}, set()
        for name in sorted(other.name for other in context.settings.others):
            heard = context.ask(name) or context.ask(name)
            if heard is None:
                found.append(f"the agent of {name} does not answer")
            elif why := _why_not_standby(context, heard.report):
                found.append(why)
            else:
                reports[name] = heard.report
                theirs = context.ports.peers.forward(
                    name, OperatorRequest(self.kind, {"node": name}), ASK_S, again=True
                )
                found += _why_not_prepared(name, theirs, own)
                held |= {name} if not isinstance(theirs, Unknown) and theirs.get("hold_back") else set()
        prompt = [name for name, report in reports.items() if not report.replay_delay_min]
        links = tuple(name for name in prompt if name not in held)
        if found := found or list(_why_not_strict(context, mine.item, [reports[name] for name in links])):
            raise self._no(asked, found)
        attempt, versions = f"{context.ports.clock.wall():.3f}", context.settings.postgres_version
        plan = LeaseUpgrade(
            attempt, mine.epoch, mine.item.system_identifier, versions, int(str(own["to_version"]))
        )
        keeps = tuple(name for name in prompt if name in held)
        return Upgrading(plan, context.me, links, keeps, float(str(asked.order.words["limit_s"])))

    def _no(self, asked: CommandContext, found: list[str]) -> AgentError:
        return self.refused(
            asked.order,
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


def _told(part: Upgrading, *, begun: bool) -> dict[str, object]:
    plan = part.plan
    versions = {"from_version": plan.from_version, "to_version": plan.to_version}
    return {"ok": True, "begun": begun, "attempt": plan.attempt, "links": list(part.links), **versions}


def _why_not_here(asked: CommandContext, item: LeaseItem, own: Mapping[str, object]) -> Iterator[str]:
    context, restore = asked.context, asked.context.restores.order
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
    name, server = report.name, report.server
    if report.knows_schema < UPGRADE_SCHEMA_VERSION:
        return f"the agent of {name} (version {report.version}) is too old: run `upgrade_agent.yml`"
    if report.doing or (report.upgrading is not None and not report.upgrading.is_over):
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
    fit = [report for report in linked if report.stands_back or not report.nofailover]
    if item.mode == "strict" and len(fit) < needed:
        left_out = sorted({other.name for other in context.settings.others} - {report.name for report in fit})
        yield f"mode strict needs {needed} upgraded standbys, and cannot count on {', '.join(left_out)}"


COMMAND = Upgrade()
