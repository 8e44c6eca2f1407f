"""Retire a node's instance for good, by one write of the lease item (L9).

Only a holder with the cluster's data writes it, and never about itself. So the last copy is never retired.
"""

from __future__ import annotations

import re
from collections.abc import Collection

from failover_agent.core.facts.node import i_am_primary, i_am_the_standby_leader
from failover_agent.core.model import Retired
from failover_agent.core.requests import OperatorRequest
from failover_agent.core.snapshot import Snapshot
from failover_agent.errors import AgentError
from failover_agent.runtime.commands.command import CommandContext, impossible, member
from failover_agent.runtime.commands.lease_change import TIMEOUT_S, LeaseChange
from failover_agent.runtime.context import AgentContext

_INSTANCE_ID = re.compile(r"i-[0-9a-z-]{1,40}")


class Retire(LeaseChange):
    kind = "retire"

    def does(self, request: OperatorRequest) -> str:
        return f"retire instance {request.text('instance')} of {request.text('name')}"

    def check(self, request: OperatorRequest, members: Collection[str]) -> None:
        member(request, "name", members)
        instance_id = request.text("instance")
        if not _INSTANCE_ID.fullmatch(instance_id):
            expected = "an ID such as i-0123456789abcdef0"
            raise impossible(f"instance {instance_id!r}", "not an instance ID", expected)

    def needs_a_holder(self, request: OperatorRequest) -> bool:  # noqa: ARG002  # inherited
        return True

    def execute(self, call: CommandContext) -> dict[str, object]:
        old = _instance(call.request)
        is_new = not _is_listed(old, call.seen)
        if is_new:
            self._refuse_the_wrong_instance(call, old)
            self.wait_for_round(call, TIMEOUT_S, self.not_seen(call.request))
        return {"ok": True, "node": old.name, "instance": old.instance_id, "changed": is_new}

    def in_round(self, context: AgentContext, seen: Snapshot) -> None:
        """Write the change as the holder. It is confirmed once a round has begun with it."""
        ticket = context.pending.open(self.kind)
        if ticket is None:
            return

        old = _instance(ticket.request)
        if _is_listed(old, seen):
            context.journal.event("retired", node=old.name, instance=old.instance_id)
            context.pending.close(ticket)
        elif seen.held_lease is None:
            context.pending.close(ticket, error=self.late(ticket.request, f"{context.me} lost the lease"))
        elif i_am_primary(seen) or i_am_the_standby_leader(seen):
            is_written = context.keeper.write_change(seen.held_lease.epoch, lambda item: item.retiring(old))
            if is_written:
                context.wake()

    def late(self, request: OperatorRequest, why: str) -> AgentError:
        hint = "It may still take effect. Run the command again when `primacy status` shows a primary."
        return self.refused(request, why, expected="an updated lease", hint=hint)

    def _refuse_the_wrong_instance(self, call: CommandContext, old: Retired) -> None:
        owners = {one.instance_id: one.name for one in call.context.settings.members()}
        owner = owners.get(old.instance_id)
        if owner not in (None, old.name):
            raise self.refused(
                call.request,
                f"it is the instance of {owner}",
                expected=f"an instance of {old.name}",
                hint="Nothing was changed. Check the node's name and the ID in EC2.",
            )
        if owner == call.context.me:
            raise self.refused(
                call.request,
                "it holds the lease",
                expected="a standby, or a failed node",
                hint="Nothing was changed. Run `primacy switchover` first.",
            )


def _instance(request: OperatorRequest) -> Retired:
    return Retired(request.text("name"), request.text("instance"))


def _is_listed(old: Retired, seen: Snapshot | None) -> bool:
    item = seen.item() if seen else None
    return item is not None and old in item.retired


COMMAND = Retire()
