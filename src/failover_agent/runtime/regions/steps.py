"""Shared parts of the `region` commands: refusing, writing the witness, and waiting for the result."""

from __future__ import annotations

import threading
from collections.abc import Callable
from dataclasses import dataclass

from failover_agent.core.model import NodeReport, Pairing, Server, ServerState, Unknown
from failover_agent.core.regions import terms
from failover_agent.core.regions.partner import Witness
from failover_agent.core.snapshot import HeldLease
from failover_agent.errors import AgentError, DetachIncomplete, PartnerDetached, RegionRefused
from failover_agent.killpoints import crash_point
from failover_agent.ports import witness
from failover_agent.runtime.commands.command import CHECK_STATUS_FIRST, Command, CommandContext
from failover_agent.runtime.context import AgentContext
from failover_agent.runtime.regions import Regions

POLL_S = 0.1
AGAIN = "Nothing was changed. Run the command again"


@dataclass(frozen=True, slots=True)
class Step:
    """One `region` command, on the lease holder."""

    command: Command
    call: CommandContext
    regions: Regions

    @property
    def context(self) -> AgentContext:
        return self.call.context

    @property
    def partner(self) -> str:
        return self.regions.partner.cluster

    def refused(self, why: str, expected: str, hint: str) -> AgentError:
        return self.command.refused(self.call.request, why, expected=expected, hint=hint, error=RegionRefused)

    def held_lease(self) -> HeldLease:
        held_lease = self.context.keeper.held_lease()
        if held_lease is None:
            raise self.refused(f"{self.context.me} has lost the lease", "a lease holder", CHECK_STATUS_FIRST)
        return held_lease

    def attached(self) -> Pairing:
        """Return this cluster's part in the pair. Raises RegionRefused if there is no pair."""
        own = self.held_lease().item.pairing
        if own is None or not own.is_attached or own.partner != self.partner:
            why = f"{self.regions.cluster} is not attached to {self.partner}"
            raise self.refused(why, "a pair", "Run `primacy -i EACH_INVENTORY apply` on the controller.")
        return own

    def refuse_ended(self, own: Pairing) -> None:
        """Raise RegionRefused if the pair has ended: a detached partner follows no later term."""
        if self.regions.view().shows_end(own.term):
            is_ours = terms.is_detaching_alone(own, self.regions.view())
            error = DetachIncomplete if is_ours else PartnerDetached
            raise self.refused("the pair has ended", "a pair", error.remedy)

    def running_standby(self) -> Server:
        """Return this standby leader's PostgreSQL. Raises RegionRefused if it could not be promoted."""
        context = self.context
        server = self.context.ports.postgres.observe()
        if not isinstance(server, Server) or server.state is not ServerState.STANDBY or context.jobs.doing():
            why = f"the standby leader {context.me} is not a running standby"
            hint = f"{AGAIN} when `primacy status` shows it as one."
            view = self.regions.view()
            if view.pairing is not None and not view.pairing.is_attached:
                hint += (
                    f" {self.partner} is detached: if no node here has a copy, run `primacy teardown` on the"
                    " controller."
                )
            raise self.refused(why, "a complete copy", hint)
        return server

    def read_witness(self) -> Witness | None:
        found = self.regions.read_witness()
        if isinstance(found, Unknown):
            hint = f"{AGAIN} when the witness answers: `primacy explain WitnessUnreachable`."
            raise self.refused(f"the witness cannot be read ({found.why})", "an answer", hint)
        return found

    def write_witness(self, new: Witness, before: Witness | None) -> None:
        """Write the witness conditionally, and read it back. Raises RegionRefused."""
        assert self.regions.partner.witness is not None
        written = witness.replace(self.regions.partner.witness, new, before)
        crash_point("witness-before-lease")
        if self.regions.read_witness() != new and written is not True:
            why = written.why if isinstance(written, Unknown) else "the partner has changed it"
            raise self.refused(
                f"the witness did not confirm the write ({why})", "a confirmation", CHECK_STATUS_FIRST
            )

    def wait(
        self, is_done: Callable[[], object], limit_s: float, what: str, hint: Callable[[], str] | None = None
    ) -> None:
        clock = self.context.ports.clock
        until = clock.now() + limit_s
        while not is_done():
            if clock.now() >= until:
                remedy = hint() if hint else CHECK_STATUS_FIRST
                raise self.refused(f"{what} after {limit_s:g} s", "a completed command", remedy)
            clock.wait(threading.Event(), POLL_S)

    def why_none_serves(self) -> str:
        """Return the hint for a promotion after which no node serves."""
        found = self.regions.obstacle(self.context.settings.most_members)
        return f"Here, {found.why}: {found.remedy}." if found else CHECK_STATUS_FIRST

    def primary(self) -> str:
        """Return the node of this cluster that serves clients; empty if none."""
        if self.context.keeper.serving_epoch():
            return self.context.me
        reports: list[NodeReport] = [peer.report for peer in self.context.peer_reports()]
        return next((report.name for report in reports if report.serving), "")

    def primary_server(self) -> Server | None:
        name = self.primary()
        context = self.context
        servers = (h.report.server for h in context.peer_reports() if h.report.name == name)
        server = context.ports.postgres.observe() if name == context.me else next(servers, None)
        return server if isinstance(server, Server) else None


Steps = Callable[[Step], dict[str, object]]
