"""A node's part in `failoverctl verify`, which reads the data without the agents (S12).

`step` is `checkpoint`, `mark` (with `why`) or `clear`.
"""

from __future__ import annotations

from collections.abc import Collection

from failover_agent.core.requests import OperatorRequest
from failover_agent.runtime.commands.command import Command, CommandContext, impossible, member

STEPS = ("checkpoint", "mark", "clear")
WHY_CHARACTERS = 300  # it is part of every report


class Verify(Command):
    kind = "verify"
    within_s = 100.0
    again = True

    def does(self, order: OperatorRequest) -> str:
        return f"verify {order.text('name')}"

    def check(self, order: OperatorRequest, members: Collection[str]) -> None:
        member(order, "name", members)
        if order.text("step") not in STEPS:
            raise impossible(f"step {order.text('step')!r}", "unknown", f"one of {', '.join(STEPS)}")
        if order.text("step") == "mark" and not order.text("why"):
            raise ValueError("why must not be empty")

    def acts_here(self, asked: CommandContext) -> bool:
        return self.acts_elsewhere(asked) == asked.context.me

    def acts_elsewhere(self, asked: CommandContext) -> str:
        return asked.order.text("name")

    def when_silent(self, asked: CommandContext) -> str:
        return f"Check `systemctl status failover-agent` on {self.acts_elsewhere(asked)}. Then run it again."

    def carry_out(self, asked: CommandContext) -> dict[str, object]:
        context, step = asked.context, asked.order.text("step")
        verification = context.verification
        if step == "mark":
            verification.mark(asked.order.text("why")[:WHY_CHARACTERS])
        elif step == "clear":
            verification.clear("verified")
        elif verification.checkpointing.acquire(blocking=False):  # several would occupy the agent's sessions
            try:
                context.ports.postgres.checkpoint()
            finally:
                verification.checkpointing.release()
        return {"ok": True}


COMMAND = Verify()
