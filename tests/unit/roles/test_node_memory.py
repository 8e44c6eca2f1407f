"""The limits fit the instance and never refuse what already runs. A directory stands in for the kernel.

tests/long/machine shows their effect on a real one.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from pathlib import Path

import pytest

from primacy.node.ctl.doctor import memory as doctor
from primacy.node.monitor.alerts.memory import NodeMemory
from primacy_base.common.journal import Entry
from primacy_base.common.programs import Finished
from primacy_base.hosts import memory

DEFAULTS = {
    "overcommit_memory": 0,
    "overcommit_ratio": 50,
    "overcommit_kbytes": 0,
    "admin_reserve_kbytes": 8192,
}
T3_SMALL_MIB = 1930


@dataclass
class Node:
    root: Path
    container: str = "none"
    own_limit: str = "infinity"
    unit_limits: list[str] = field(default_factory=list)

    def write(self, path: str, text: object) -> None:
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(f"{text}\n")

    def has(self, total: int, committed: int = 300, used: int = 300, huge: int = 0) -> None:
        mib = {"MemTotal": total, "MemAvailable": total - huge - used, "Hugetlb": huge}
        mib |= {"Committed_AS": committed, "CommitLimit": self.kernel()["overcommit_kbytes"] // 1024}
        self.write("proc/meminfo", "\n".join(f"{name}: {value * 1024} kB" for name, value in mib.items()))

    def buffers(self, size: str) -> None:
        self.write(memory.CONF, f"max_connections = 200\nshared_buffers = '{size}'")

    def kernel(self) -> dict[str, int]:
        return {name: int((self.root / "proc/sys/vm" / name).read_text()) for name in DEFAULTS}

    def limit_mib(self) -> int:
        return (self.kernel()["overcommit_kbytes"] - self.kernel()["admin_reserve_kbytes"]) // 1024

    def problems(self) -> list[str]:
        return [error.name for error in doctor.check_memory(self.root).errors]

    def apply(self, is_strict: bool = True) -> None:
        self.write(doctor.UNIT, f"ExecStart=x --overcommit {'strict' if is_strict else 'system'}")
        memory.apply(is_strict=is_strict, untouched_mib=0, root=self.root, run=self._run)

    def is_due(self, is_strict: bool = True) -> bool:
        return memory.is_due(is_strict=is_strict, untouched_mib=0, root=self.root, run=self._run)

    def _run(self, *argv: str) -> Finished:
        if "set-property" in argv:
            self.unit_limits.append(argv[-1])
        return Finished(0, {"--container": self.container}.get(argv[-1], self.own_limit), "")


@pytest.fixture
def node(tmp_path: Path) -> Node:
    made = Node(tmp_path)
    (tmp_path / "run").mkdir()
    for name, value in DEFAULTS.items():
        made.write(f"proc/sys/vm/{name}", value)
    made.has(T3_SMALL_MIB)
    made.buffers("512MB")
    return made


@pytest.mark.parametrize(
    ("total", "huge", "buffers", "limit"),
    [(T3_SMALL_MIB, 0, "512MB", 1742), (64000, 0, "16GB", 55672), (64000, 17000, "16GB", 45404)],
)
def test_the_commit_limit_leaves_room_for_the_kernel_page_tables_and_huge_pages(
    node: Node, total: int, huge: int, buffers: str, limit: int
) -> None:
    node.has(total, huge=huge)
    node.buffers(buffers)

    node.apply()

    assert (node.kernel()["overcommit_memory"], node.limit_mib()) == (2, limit)
    assert node.problems() == []


@pytest.mark.parametrize("container", ["systemd-nspawn", "docker", ""])
def test_nothing_is_set_unless_the_host_is_known_to_be_no_container(node: Node, container: str) -> None:
    node.container = container

    node.apply()

    assert (node.kernel(), node.unit_limits) == (DEFAULTS, [])


def test_a_cluster_that_has_not_asked_gets_only_the_units_limit(node: Node) -> None:
    node.apply(is_strict=False)

    assert (node.kernel(), node.unit_limits, node.problems()) == (DEFAULTS, ["MemoryMax=1595M"], [])


@pytest.mark.parametrize(
    ("committed", "buffers", "is_on"), [(1550, "512MB", True), (1551, "512MB", False), (300, "1200MB", False)]
)
def test_strict_overcommit_stays_off_if_it_would_refuse_what_runs_or_will_start(
    node: Node, committed: int, buffers: str, is_on: bool
) -> None:
    node.has(T3_SMALL_MIB, committed=committed)
    node.buffers(buffers)

    node.apply()

    assert (node.kernel() != DEFAULTS) == is_on
    assert node.problems() == ([] if is_on else ["OvercommitNotStrict"])


def test_a_busy_node_keeps_its_strict_overcommit_without_a_warning(node: Node) -> None:
    node.apply()
    node.has(T3_SMALL_MIB, committed=1700)

    node.apply()

    assert node.limit_mib() == 1742
    assert not (node.root / memory.PROBLEM).exists()


def test_switching_it_off_restores_the_administrators_values(node: Node) -> None:
    node.write("proc/sys/vm/overcommit_kbytes", 5_000_000)
    before = node.kernel()
    node.apply()
    node.apply()

    node.apply(is_strict=False)

    assert node.kernel() == before


@pytest.mark.parametrize(("used", "own_limit"), [(1600, "infinity"), (300, "1073741824")])
def test_the_units_limit_neither_kills_a_running_server_nor_replaces_another(
    node: Node, used: int, own_limit: str
) -> None:
    node.has(T3_SMALL_MIB, used=used)
    node.own_limit = own_limit

    node.apply(is_strict=False)

    assert node.unit_limits == []


@pytest.mark.parametrize(
    ("last", "mib"), [("", 512), ("Shared_Buffers 1.5GB # own", 1536), ("#shared_buffers=1", 512)]
)
def test_the_last_setting_wins_across_included_files(node: Node, last: str, mib: int) -> None:
    node.write("sizing.conf", "shared_buffers = '65536'")
    node.write("main.conf", f"shared_buffers = 1GB\ninclude_if_exists = 'sizing.conf'\n{last}")

    assert memory.read_server(node.root / "main.conf").shared_buffers_mib == mib


def watch(node: Node, kills: int, boot_id: str = "a") -> NodeMemory:
    node.write("proc/vmstat", f"oom_kill {kills}")
    node.write("proc/sys/kernel/random/boot_id", boot_id)
    return NodeMemory(node.root / "kills", node.root)


def test_the_monitor_reports_the_commit_limit_if_that_comes_first(node: Node) -> None:
    node.apply()
    node.has(T3_SMALL_MIB, committed=1700)

    assert watch(node, 0).read(1)["left_bytes"] == 42 << 20


@pytest.mark.parametrize(
    ("kills", "boot_id", "killed_at"), [(3, "a", None), (4, "a", 2), (0, "b", None), (3, "b", 2)]
)
def test_a_new_kill_is_noticed_even_if_it_ended_the_monitor(
    node: Node, kills: int, boot_id: str, killed_at: int | None
) -> None:
    assert watch(node, 3).read(1)["killed_at"] is None
    assert watch(node, kills, boot_id).read(2)["killed_at"] == killed_at


@pytest.mark.parametrize(
    ("line", "counts"),
    [
        ("[7] 53200 [local] app@app psql ERROR:  out of memory", True),
        ("LOG:  could not fork new process for connection: Cannot allocate memory", True),
        ("[7] 53200 [local] app@app psql DETAIL:  Failed on request of size 8", False),
        ("[7] 53200 [local] app@app psql ERROR:  out of shared memory", False),
        ("[7] P0001 [local] app@app psql ERROR:  out of memory", False),
    ],
)
def test_only_refused_allocations_count_as_refusals(node: Node, line: str, counts: bool) -> None:
    watched = watch(node, 0)

    watched.count_refusal(Entry(5, line))

    assert watched.read(6)["refused_at"] == (5 if counts else None)


def test_a_dry_run_finds_each_limit_that_differs(node: Node) -> None:
    assert node.is_due(is_strict=False)  # the unit has no limit
    node.own_limit = "1073741824"  # an administrator's
    assert (node.is_due(), node.is_due(is_strict=False), node.kernel()) == (True, False, DEFAULTS)

    node.apply()

    assert (node.is_due(), node.is_due(is_strict=False)) == (False, True)
    node.buffers("1GB")
    assert node.is_due()
