"""A node that shrink.yml removes raises no alert, unless the playbook has failed long ago."""

import time
from pathlib import Path

import pytest

from primacy.node.monitor import watcher
from primacy.node.monitor.alerts import conditions


@pytest.mark.parametrize(("age_s", "down"), [(0, ["db3"]), (watcher.LEAVING_S + 1, ["db3", "db4"])])
def test_only_the_leaving_node_is_silenced(tmp_path: Path, age_s: float, down: list[str]) -> None:
    (file := tmp_path / "leaving").write_text("db4\n")
    cluster = {"members": [{"name": name, "state": "silent"} for name in ("db3", "db4")]}
    seen = conditions.Seen(0, "db4", cluster=cluster, leaving=watcher.leaving(time.time() + age_s, file))

    assert [finding.node for finding in conditions.node_down(seen, 0) or ()] == down
    assert bool(conditions.agent_down(seen, 0)) == ("db4" in down)
