"""`--forget` replaces only those children of pgpool that serve no client."""

from __future__ import annotations

import signal
import subprocess
from pathlib import Path

from primacy_base.hosts.pool_watch.pooler import replace_waiting

WAITING, BUSY = "pgpool: wait for connection request\0", "pgpool: app app 10.0.13.10(41562) idle\0"


def test_only_children_without_a_client_are_replaced(tmp_path: Path) -> None:
    """Method: two processes of our own, listed under pgpool's titles."""
    waiting, busy = (subprocess.Popen(("sleep", "60")) for _ in range(2))
    try:
        for process, title in ((waiting, WAITING), (busy, BUSY)):
            (tmp_path / str(process.pid)).mkdir()
            (tmp_path / str(process.pid) / "cmdline").write_text(title)

        assert replace_waiting(tmp_path) == 1

        assert waiting.wait(timeout=10) == -signal.SIGKILL
        assert busy.poll() is None
    finally:
        busy.kill()
        busy.wait()
        waiting.kill()
