"""Filter that reads a member of `failoverctl status --json`, from an agent of any release."""

from __future__ import annotations

from collections.abc import Callable

from ansible_collections.primacy.primacy.src.primacy.common.cluster_status import job_of


class FilterModule:
    """Ansible's entry point for these filters."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"job_of": job_of}
