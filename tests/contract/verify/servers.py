"""A primary and its standbys on Unix sockets, which `verify` reads as the role rewinder."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from failover_agent.adapters.postgres.plan import REWINDER, PostgresPlan
from failover_agent.adapters.postgres.rebuild.initdb_and_clone import REWIND_FUNCTIONS
from primacy.node.verify.comparison import Progress
from primacy.node.verify.report import Report
from primacy.node.verify.run import Request, verify
from tests.contract.replication.test_tablespaces import folder
from tests.contract.upgrade.linked_nodes import Node, clone, create, node
from tests.runner import machine

VERSION = int(machine.CHOSEN_POSTGRES or 15)
PAGE = 8192


def let_rewinder_read(primary: Node) -> None:
    grants = (f"GRANT EXECUTE ON FUNCTION {function} TO {REWINDER};" for function in REWIND_FUNCTIONS)
    primary.sql(f"CREATE ROLE {REWINDER} LOGIN; {''.join(grants)}")


@dataclass
class Servers:
    """Also stands in for their agents, of which `test_with_agents` runs real ones."""

    nodes: dict[str, Node]
    holder: str = "db1"
    epoch: int = 1
    marks: dict[str, str] = field(default_factory=dict)
    rows: dict[str, dict[str, object]] = field(default_factory=dict)  # override a member's status
    checkpoints: int = 0

    def __getitem__(self, name: str) -> Node:
        return self.nodes[name]

    @property
    def primary(self) -> Node:
        return self.nodes[self.holder]

    def cluster(self) -> dict[str, Any]:
        members = [
            {"name": name, "upstream": self.holder, "differs": self.marks.get(name, "")}
            | {"role": "standby", "state": "streaming"}
            | ({"role": "primary", "state": "running"} if name == self.holder else {})
            | self.rows.get(name, {})
            for name in self.nodes
        ]
        return {"holder": self.holder, "epoch": self.epoch, "members": members}

    def order(self, kind: str, **fields: Any) -> dict[str, Any]:
        assert kind == "verify"
        if fields["step"] == "checkpoint":
            self.checkpoints += 1
            self.nodes[fields["name"]].attempt("psql", "-Xc", "CHECKPOINT")
        elif fields["step"] == "mark":
            self.marks[fields["name"]] = fields["why"]
        else:
            del self.marks[fields["name"]]
        return {"ok": True}

    def plan(self, on: str) -> PostgresPlan:
        sockets = {name: str(one.place) for name, one in self.nodes.items()}
        return replace(self[on].plan, node=on, members=sockets, replication_port=self[on].plan.port)

    def verify(self, on: str = "db1", progress: Progress = lambda *_: None, **request: Any) -> Report:
        return verify(self.plan(on), self, Request(**{"bytes_per_s": 0} | request), progress)

    def flush(self) -> None:
        self.primary.sql("CHECKPOINT")
        for one in self.nodes.values():
            if one is not self.primary:
                one.catch_up(self.primary)
                one.sql("CHECKPOINT")

    def path(self, relation: str, database: str = "postgres") -> str:
        return self.primary.sql(f"SELECT pg_relation_filepath('{relation}')", database)

    def file(self, name: str, path: str) -> Path:
        return self[name].plan.data_dir / path

    def write(self, name: str, path: str, block: int, data: bytes) -> None:
        with self.file(name, path).open("r+b") as file:
            file.seek(block * PAGE)
            file.write(data)

    def flip(self, name: str, path: str, block: int, bit: int = 8000 * 8) -> None:
        page = bytearray(self.read(name, path, block))
        page[bit // 8] ^= 1 << bit % 8
        self.write(name, path, block, bytes(page))

    def read(self, name: str, path: str, block: int) -> bytes:
        with self.file(name, path).open("rb") as file:
            file.seek(block * PAGE)
            return file.read(PAGE)


def states(report: Report) -> dict[str, str]:
    return {one.name: one.state for one in (report.primary, *report.standbys)}


def found(report: Report) -> list[tuple[str, str, str, int | None]]:
    nodes = (report.primary, *report.standbys)
    return [(one.name, d.kind, d.relation, d.block) for one in nodes for d in one.differences]


@contextlib.contextmanager
def servers(count: int, *initdb: str, settings: str = "") -> Iterator[Servers]:
    """Yield running servers with the tablespace `fast`; by default without data checksums."""
    with contextlib.ExitStack() as stack:
        cluster = Servers({f"db{n + 1}": stack.enter_context(node(VERSION, VERSION)) for n in range(count)})
        for one in cluster.nodes.values():
            with one.plan.config_file.open("a") as config:
                config.write(f"wal_keep_size = 1GB\n{settings}\n")
        primary, *standbys = cluster.nodes.values()
        create(primary, *(initdb or ["--no-data-checksums"] * (VERSION >= 18)))
        let_rewinder_read(primary)
        folder(primary.place / "fast")
        primary.sql(f"CREATE TABLESPACE fast LOCATION '{primary.place}/fast'")
        for standby in standbys:
            clone(standby, primary, f"-T{primary.place}/fast={standby.place}/fast")
        yield cluster
