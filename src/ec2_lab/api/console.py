"""The console output of instances.

Simulated:
- [documented] with `Latest`, GetConsoleOutput returns the last 64 KB of the console <EC2 API:
  GetConsoleOutput>
- [assumed (AWS: output from shortly after the last state change)] without `Latest`, it returns nothing
"""

from __future__ import annotations

import base64

from ec2_lab.api.answers import Answer, Refused, ec2_answer
from ec2_lab.api.calls import Call
from ec2_lab.engine import Engine

KEPT_BYTES = 64 * 1024


def answer(call: Call, engine: Engine) -> Answer | None:
    """Handle GetConsoleOutput; return None for any other call. Raises Refused."""
    if call.action != "GetConsoleOutput":
        return None
    name = call.params.get("InstanceId", "")
    if name not in engine.vms:
        raise Refused("InvalidInstanceID.NotFound", f"The instance ID '{name}' does not exist")
    written = engine.machines.console(name)[-KEPT_BYTES:] if call.flag("Latest") else b""
    output = f"<output>{base64.b64encode(written).decode()}</output>" if written else ""
    return ec2_answer(call, f"<instanceId>{name}</instanceId>{output}")
