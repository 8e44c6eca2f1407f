"""Filters that read the answers of `failoverctl`, from an agent of any release."""

from __future__ import annotations

from collections.abc import Callable

from ansible_collections.primacy.primacy.src.primacy_base.common.cluster_status import job_of
from ansible_collections.primacy.primacy.src.primacy_base.inventory import agent_status


class FilterModule:
    """Ansible's entry point for these filters."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {
            "job_of": job_of,
            "before_restart": agent_status.before_restart,
            "has_kept_lease": agent_status.has_kept_lease,
            "may_have_paused": agent_status.may_have_paused,
            "wait_command": agent_status.wait_command,
            "switchover_loss": agent_status.switchover_loss,
            "health_problem": agent_status.health_problem,
        }
