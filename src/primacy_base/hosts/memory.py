"""Limits the memory that PostgreSQL can take from a database node (docs/how-to/sizing.md).

failover-memory.service runs it at boot and in every run of site.yml, so the limits follow the instance type.
Every step can be repeated. It changes nothing in a container, whose kernel belongs to others too.

With vm.overcommit_memory=2, Linux refuses an allocation that would take Committed_AS beyond CommitLimit
(`__vm_enough_memory` in mm/util.c). A process without CAP_SYS_ADMIN is refused vm.admin_reserve_kbytes
earlier, and every process by 1/32 of its own size, so backends are refused before small programs are.
"""

from __future__ import annotations

import argparse
import json
import re
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from ..common import postgres_conf
from ..common.errors import Failure
from ..common.programs import Finished
from . import system

SERVER = "primacy-postgresql.service"
CONF = "etc/primacy/postgresql/postgresql.conf"
PROBLEM = "run/primacy-memory.problem"  # why strict overcommit was asked for and not applied
EARLIER = "run/primacy-memory.earlier"  # the kernel's parameters before this program changed them
STRICT = 2  # of vm.overcommit_memory

ADMIN_RESERVE_MIB = 384  # for the agent, SSH, Ansible and apt, while all others are refused
SERVICES_MIB = 448  # what the system, the agent and the monitor commit
WORK_MIB = 192  # the least room for sessions with which strict overcommit is switched on

_SIZE = re.compile(r"\s*(\d*\.?\d+)\s*([kMGT]?B)?\s*")
_UNIT_KIB = {"B": 1 / 1024, "kB": 1, None: 8, "MB": 1 << 10, "GB": 1 << 20, "TB": 1 << 30}  # None: pages


@dataclass(frozen=True, slots=True)
class Memory:
    """The instance's memory now. Huge pages are set aside: the kernel neither lends nor commits them."""

    total_mib: int
    huge_pages_mib: int
    available_mib: int
    committed_mib: int
    commit_limit_mib: int | None  # for processes without CAP_SYS_ADMIN; None without strict overcommit

    @property
    def left_mib(self) -> int:
        """The memory that a query can still get."""
        if self.commit_limit_mib is None:
            return self.available_mib
        return max(0, min(self.available_mib, self.commit_limit_mib - self.committed_mib))


@dataclass(frozen=True, slots=True)
class Server:
    """PostgreSQL's settings that decide how much memory it needs."""

    shared_buffers_mib: int
    max_connections: int


def read(root: Path = Path("/")) -> Memory:
    """Return the kernel's figures. Raises OSError."""
    lines = re.findall(r"(?m)^(\w+):\s*(\d+) kB", (root / "proc/meminfo").read_text())
    mib = {name: int(kib) // 1024 for name, kib in lines}
    huge_pages_mib = mib.get("Hugetlb", 0)

    commit_limit_mib = None
    if _parameter(root, "overcommit_memory") == STRICT:
        commit_limit_mib = mib["CommitLimit"] - _parameter(root, "admin_reserve_kbytes") // 1024

    return Memory(
        total_mib=mib["MemTotal"] - huge_pages_mib,
        huge_pages_mib=huge_pages_mib,
        available_mib=mib["MemAvailable"],
        committed_mib=mib["Committed_AS"],
        commit_limit_mib=commit_limit_mib,
    )


def unit_limit_mib(memory: Memory) -> int:
    """Return MemoryMax for PostgreSQL's unit, page cache included.

    It leaves no more than the kernel and the node's other programs need anyway, so a server that exceeds it
    would otherwise have evicted their code.
    """
    others_mib = min(320 + memory.total_mib // 128, memory.total_mib // 4)
    return memory.total_mib - others_mib


def commit_limit_mib(memory: Memory, server: Server, untouched_mib: int) -> int:
    """Return how much may be committed, without the administrator's reserve.

    The kernel, program code and page tables are not committed, so they need room outside the limit.
    `untouched_mib` is the opposite: what optional services commit and never use.
    """
    kernel_and_code_mib = 128 + memory.total_mib // 32

    # A backend needs 8 bytes for each 4 kB of shared buffers that it reads. Its fork commits the first MiB.
    backend_mib = max(0, _buffers_in_small_pages_mib(memory, server) / 512 - 1)
    page_tables_mib = min(int(server.max_connections * backend_mib), memory.total_mib // 8)

    return memory.total_mib - kernel_and_code_mib - page_tables_mib + untouched_mib


def needed_mib(memory: Memory, server: Server, untouched_mib: int) -> int:
    """Return the lowest workable commit limit. At boot, PostgreSQL has not committed its share yet."""
    shared_mib = _buffers_in_small_pages_mib(memory, server) * 17 // 16
    when_started_mib = shared_mib + SERVICES_MIB + untouched_mib
    return max(memory.committed_mib, when_started_mib) + WORK_MIB


def _buffers_in_small_pages_mib(memory: Memory, server: Server) -> int:
    fits_huge_pages = memory.huge_pages_mib > server.shared_buffers_mib
    return 0 if fits_huge_pages else server.shared_buffers_mib


def read_server(conf: Path) -> Server:
    """Read the files, because at boot no server runs. Raises OSError and ValueError."""
    settings = _settings(conf)
    size = _SIZE.fullmatch(settings.get("shared_buffers", "128MB"))
    if size is None:
        raise ValueError(f"shared_buffers is {settings['shared_buffers']!r}")

    shared_buffers_mib = int(float(size[1]) * _UNIT_KIB[size[2]]) // 1024
    return Server(shared_buffers_mib, int(settings.get("max_connections", 100)))


def _settings(conf: Path) -> dict[str, str]:
    settings: dict[str, str] = {}
    for name, value, _ in postgres_conf.assignments(conf.read_text(errors="replace")):
        if name not in ("include", "include_if_exists"):
            settings[name.lower()] = value
        elif (conf.parent / value).exists():
            settings |= _settings(conf.parent / value)
    return settings


def apply(
    *, is_strict: bool, untouched_mib: int, root: Path = Path("/"), run: Callable[..., Finished] = system.run
) -> None:
    """Set the limits that fit now. Raises Failure, OSError and ValueError."""
    if _is_container(run):
        return

    memory = read(root)
    problem = None
    if is_strict:
        problem = _limit_commit(root, memory, untouched_mib)
    else:
        _restore_overcommit(root)

    (root / PROBLEM).unlink(missing_ok=True)
    if problem:
        (root / PROBLEM).write_text(f"{problem}\n")

    _limit_unit(memory, run)


def is_due(
    *, is_strict: bool, untouched_mib: int, root: Path = Path("/"), run: Callable[..., Finished] = system.run
) -> bool:
    """Return whether a limit differs from what `apply` aims at. Raises OSError and ValueError."""
    if _is_container(run):
        return False

    memory = read(root)
    if is_strict:
        wanted = _strict_parameters(commit_limit_mib(memory, read_server(root / CONF), untouched_mib))
        differs = any(_parameter(root, name) != value for name, value in wanted.items())
    else:
        differs = (root / EARLIER).exists()
    if differs or (root / PROBLEM).exists():
        return True
    return _may_limit_unit(memory, run) and _memory_max(run) != str(unit_limit_mib(memory) << 20)


def _is_container(run: Callable[..., Finished]) -> bool:
    return run("systemd-detect-virt", "--container").out.strip() != "none"


def _strict_parameters(limit_mib: int) -> dict[str, int]:
    return {  # the mode last, so that it never applies with another limit
        "overcommit_kbytes": (limit_mib + ADMIN_RESERVE_MIB) * 1024,
        "admin_reserve_kbytes": ADMIN_RESERVE_MIB * 1024,
        "overcommit_memory": STRICT,
    }


def _limit_commit(root: Path, memory: Memory, untouched_mib: int) -> Failure | None:
    """Switch strict overcommit on, or return why not. A limit that is in force can always be raised."""
    server = read_server(root / CONF)
    limit_mib = commit_limit_mib(memory, server, untouched_mib)
    least_mib = needed_mib(memory, server, untouched_mib)
    refuses_nothing_new = memory.commit_limit_mib is not None and limit_mib >= memory.commit_limit_mib
    if limit_mib < least_mib and not refuses_nothing_new:
        return Failure(
            "CommitLimitTooLow",
            f"strict overcommit would allow {limit_mib} MiB, but this node needs {least_mib} MiB"
            f" ({memory.committed_mib} MiB are committed now). The kernel's settings were not changed.",
            "lower shared_buffers, close sessions or choose a larger instance type, then run `primacy apply`"
            " on the controller.",
        )

    if not (root / EARLIER).exists():
        # Setting one of these two resets the other.
        limit = "overcommit_kbytes" if _parameter(root, "overcommit_kbytes") else "overcommit_ratio"
        names = ("overcommit_memory", "admin_reserve_kbytes", limit)
        (root / EARLIER).write_text(json.dumps({name: _parameter(root, name) for name in names}))
    _set_parameters(root, _strict_parameters(limit_mib))
    return None


def _restore_overcommit(root: Path) -> None:
    """Undo this program's own change, if any. An administrator's settings stay."""
    if (root / EARLIER).exists():
        _set_parameters(root, json.loads((root / EARLIER).read_text()))
        (root / EARLIER).unlink()


def _limit_unit(memory: Memory, run: Callable[..., Finished]) -> None:
    """Set MemoryMax until the next boot."""
    if _may_limit_unit(memory, run):
        argv = ("systemctl", "set-property", "--runtime", SERVER, f"MemoryMax={unit_limit_mib(memory)}M")
        system.must("MemoryNotLimited", "read `journalctl -u failover-memory`.", *argv, run=run)


def _may_limit_unit(memory: Memory, run: Callable[..., Finished]) -> bool:
    """False if the limit could kill a running server, or an administrator has set one."""
    could_kill = memory.total_mib - memory.available_mib >= unit_limit_mib(memory)
    has_limit = _memory_max(run) != "infinity"
    drop_ins = run("systemctl", "show", "-P", "DropInPaths", SERVER).out
    is_ours = f"/run/systemd/system.control/{SERVER}.d/50-MemoryMax.conf" in drop_ins
    return not could_kill and (is_ours or not has_limit)


def _memory_max(run: Callable[..., Finished]) -> str:
    return run("systemctl", "show", "-P", "MemoryMax", SERVER).out.strip()


def _parameter(root: Path, name: str) -> int:
    return int((root / "proc/sys/vm" / name).read_text())


def _set_parameters(root: Path, values: dict[str, int]) -> None:
    for name, value in values.items():
        (root / "proc/sys/vm" / name).write_text(f"{value}\n")


def main() -> str | None:
    """Run for failover-memory.service. Returns the error, if any."""
    parser = argparse.ArgumentParser(description="Limit PostgreSQL's memory.")
    parser.add_argument("--overcommit", choices=("strict", "system"), required=True)
    parser.add_argument("--untouched-mib", type=int, default=0)
    given = parser.parse_args()

    try:
        apply(is_strict=given.overcommit == "strict", untouched_mib=given.untouched_mib)
    except Failure as error:
        return str(error)
    except (OSError, ValueError) as error:
        return str(
            Failure(
                "MemoryNotLimited",
                f"cannot set the limits: {error}.",
                "run `primacy apply` on the controller.",
            )
        )
    return None
