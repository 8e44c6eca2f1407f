"""Ends a playbook in the middle of the role `pacemaker`."""

from __future__ import annotations

from pathlib import Path

import pytest

from rehearsal.cluster import Cluster, ClusterSpec


class Killed(Exception):
    pass


def kill_at(task: str, cluster: Cluster, playbook: str, spec: ClusterSpec, logs: Path, *words: str) -> None:
    """Kill the playbook when `task` is to begin."""

    def hear(heading: str) -> None:
        if heading == f"pacemaker : {task}":
            raise Killed

    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("ANSIBLE_DISPLAY_SKIPPED_HOSTS", "true")  # else a task is named when it has ended
        with pytest.raises(Killed):
            cluster.play(playbook, spec, hear, logs / "killed.log", *words)
