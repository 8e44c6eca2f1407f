"""The Pacemaker check, for clusters whose lease names Pacemaker as the stack."""

from __future__ import annotations

from failover_agent.adapters.pacemaker.inspect import look
from failover_agent.core.model import LeaseItem
from failover_agent.core.monitoring import diagnostics
from primacy.node.ctl.doctor.checks import Finding


def pacemaker(item: LeaseItem | None) -> Finding:
    if item is None or item.stack != "pacemaker":
        return Finding("the agents decide")
    seen = look()
    errors = diagnostics.pacemaker_is_able(seen, item)
    return Finding("decides, has quorum, and can fence" if not errors else "", errors)
