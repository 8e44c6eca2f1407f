"""Check that the memory limits that the inventory asks for are in force."""

from __future__ import annotations

from pathlib import Path

from primacy.node.ctl.doctor.checks import Finding
from primacy_base.common.errors import Failure
from primacy_base.hosts import memory as kernel

UNIT = "etc/systemd/system/failover-memory.service"
CONTAINER = "run/systemd/container"  # systemd writes it; the unit does not run there


def check_memory(root: Path = Path("/")) -> Finding:
    """Report the node's memory. Only strict overcommit that was asked for and is missing is a problem."""
    memory = kernel.read(root)
    found = f"{memory.left_mib} of {memory.total_mib} MiB left"
    if memory.commit_limit_mib is not None:
        found += f"; strict overcommit, {memory.committed_mib} of {memory.commit_limit_mib} MiB committed"
        return Finding(found)

    found += "; no strict overcommit"
    is_asked_for = "--overcommit strict" in _text(root / UNIT)
    if not is_asked_for or (root / CONTAINER).exists():
        return Finding(found)

    why = _text(root / kernel.PROBLEM).partition(" HINT: ")[0]
    error = Failure(
        "OvercommitNotStrict",
        f"primacy_overcommit is strict, but this node's kernel overcommits. {why}".strip(),
        "lower shared_buffers or choose a larger instance type if the limit is too low, then run"
        " `primacy apply` on the controller.",
    )
    return Finding(found, (error,))


def _text(path: Path) -> str:
    return path.read_text() if path.exists() else ""
