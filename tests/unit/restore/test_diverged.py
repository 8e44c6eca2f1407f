"""pg_waldump's lines amount to the same rows in every version, and `extract --diverged` finds its source."""

from __future__ import annotations

import contextlib
import gzip
import json
import subprocess
from pathlib import Path
from unittest.mock import Mock

import pytest
from click.testing import CliRunner

from primacy.cli.cluster import clients
from primacy.cli.cluster.connection import Cluster, Result
from primacy.cli.commands.extract import command, diverged, instance, report
from primacy.cli.console.errors import Failure, Unreachable
from primacy.node.backup.extract import files
from primacy.node.backup.extract.diverged import waldump
from primacy.node.backup.extract.request import Request

TIME = "2026-11-21 09:00:00.000000 UTC"
ID = "20261224T164005Z"
# Up to PostgreSQL 15, and from 16 on.
HEAP = [
    ("INSERT+INIT off 1 flags 0x00", "INSERT+INIT off: 1, flags: 0x00", 1),
    ("INSERT off 2 flags 0x0C", "INSERT off: 2, flags: 0x0C", 0),
    ("INSERT off 2 flags 0x10", "INSERT off: 2, flags: 0x10", 0),
    ("HEAP_CONFIRM off 2", "HEAP_CONFIRM off: 2", 1),
    ("DELETE off 2 flags 0x08 ", "DELETE xmax: 7, off: 2, infobits: [], flags: 0x08", 0),
    ("DELETE off 2 flags 0x01 KEYS_UPDATED ", "DELETE xmax: 7, off: 2, infobits: [], flags: 0x01", 1),
    ("HOT_UPDATE off 1 xmax 7 flags 0x08 ; new off 2", "HOT_UPDATE old_xmax: 7, flags: 0x08, new_off: 2", 1),
    ("LOCK off 1: xid 7: flags 0x00 LOCK_ONLY", "LOCK xmax: 7, off: 1, infobits: [], flags: 0x00", 0),
    ("MULTI_INSERT+INIT 226 tuples flags 0x00", "MULTI_INSERT ntuples: 226, flags: 0x02, offsets: [9]", 226),
]


def line(manager: str, xid: int, description: str, position: str = "0/03000110") -> str:
    reference = ", blkref #0: rel 1663/5/16384 blk 0" if manager.startswith("Heap") else ""
    head = (
        f"rmgr: {manager:<11} len (rec/tot):     59/    59, tx: {xid:>10}, lsn: {position}, prev 0/030000D8"
    )
    return f"{head}, desc: {description}{reference}\n"


def tally(*lines: str) -> waldump.Tally:
    result = waldump.Tally()
    for add in (result.add_commit, result.add):
        for record in waldump.records(lines):
            add(record)
    return result


@pytest.mark.parametrize(("description", "rows"), [(one, rows) for *both, rows in HEAP for one in both])
def test_a_heap_record_counts_as_the_rows_that_it_changes(description: str, rows: int) -> None:
    manager = "Heap2" if "MULTI" in description else "Heap"

    assert tally(line(manager, 7, description), line("Transaction", 7, f"COMMIT {TIME}")).rows.total() == rows


@pytest.mark.parametrize(
    ("xid", "end", "rows"),
    [
        (7, f"COMMIT {TIME}", 1),
        (7, f"COMMIT {TIME}; rels: base/5/8; subxacts: 9; inval msgs: catcache 8", 2),
        (0, f"COMMIT_PREPARED 7: {TIME}; subxacts: 8 9", 3),
        (7, f"ABORT {TIME}; subxacts: 8 9", 0),
        (7, f"PREPARE gid x: {TIME}; subxacts: 8 9", 0),
    ],
)
def test_only_a_commit_and_the_subtransactions_that_it_lists_count(xid: int, end: str, rows: int) -> None:
    inserts = [line("Heap", one, "INSERT off: 1, flags: 0x00") for one in (7, 8, 9)]

    assert tally(*inserts, line("Transaction", xid, end)).rows.total() == rows


@pytest.mark.parametrize(
    ("xid", "next_xid", "is_before"), [(7, 7, True), (7, 8, False), (3, 2**32 - 1, True)]
)
def test_the_search_for_earlier_rows_ends_before_the_oldest_transaction(xid, next_xid, is_before) -> None:
    running = line("Standby", 0, f"RUNNING_XACTS nextXid {next_xid} latestCompletedXid 6 oldestRunningXid 7")

    assert tally(running, line("Transaction", xid, f"COMMIT {TIME}")).has_beginning is is_before


class Nodes(Cluster):
    """Each node's number of bytes in diverged/ID, or None if it does not answer."""

    name = "shop"

    def __init__(self, **sizes: int | None) -> None:
        super().__init__()
        self._sizes = sizes

    @property
    def nodes(self):
        return [type("Node", (), {"name": name, "is_off": False, "generation": 1})() for name in self._sizes]

    def run(self, host, *_):
        if (size := self._sizes[host.name]) is None:
            raise Unreachable(host.name, "no answer")
        kept = {ID: {"directory": f"/{host.name}", "bytes": size}} if size else {}
        return Result(host.name, 0, json.dumps({"kept": kept}).encode(), "")


def test_of_two_nodes_that_rewound_in_one_second_the_one_with_more_wal_is_read() -> None:
    typed = diverged.parse(f"/srv/postgresql/17/diverged/{ID}/")

    assert diverged.find(Nodes(db1=900, db2=5, db3=None, db4=0), typed)[1] == "/db1"


def test_during_an_upgrade_the_generation_without_the_clients_is_searched_too(monkeypatch) -> None:
    cluster = Nodes(db201=0, db1=5)
    new, old = cluster.nodes
    monkeypatch.setattr(Nodes, "nodes", [new])
    monkeypatch.setattr(cluster, "generations", lambda: clients.Generations([old], [new], clients.NEXT))

    assert diverged.find(cluster, ID) == (old, "/db1")


def test_an_id_that_no_node_has_is_refused_with_those_that_exist() -> None:
    with pytest.raises(Failure, match=f"{ID} on db2") as refusal:
        diverged.find(Nodes(db1=None, db2=5), "20270101T000000Z")

    assert refusal.value.name == "RestoreRefused"


def test_the_node_with_the_wal_plans_as_root_and_the_instance_gets_its_files(
    tmp_path: Path, monkeypatch
) -> None:
    plan = {"stanza": "shop", "target": {"lsn": "0/9"}, "fork_target": {"lsn": "0/5"}, "doubts": []}
    plan |= {"time_us": 0, "takes_s": 1, "directory": "/db2", "files": ["diverged.json", "segment"]}
    plan |= {"existing": []}
    ask = Mock(return_value=plan)
    temporary = Mock(path=lambda name: f"/srv/{name}")
    dump = Mock(side_effect=Failure("ExtractFailed", "the test ends here"))
    monkeypatch.setattr(command, "_ask", ask)
    monkeypatch.setattr(command, "launched", lambda *_: contextlib.nullcontext(temporary))
    monkeypatch.setattr(command, "_dump_and_download", dump)

    words = ["--diverged", ID, "-d", "app", "-o", str(tmp_path)]
    CliRunner().invoke(command.extract, words, obj=Nodes(db1=0, db2=5), catch_exceptions=False)

    assert (ask.call_args.args[1].name, ask.call_args.kwargs) == ("db2", {"user": "root"})
    assert [call.args[0] for call in temporary.put.call_args_list] == [f"diverged/{f}" for f in plan["files"]]
    request = Request("bin", "directory", "config", **dump.call_args.args[1])
    assert (request.diverged, request.fork_target) == ("/srv/diverged", {"lsn": "0/5"})


@pytest.mark.parametrize("is_cut", [False, True])
def test_the_instance_accepts_only_a_whole_file(tmp_path: Path, is_cut: bool) -> None:
    target = tmp_path / "diverged/segment"
    compressed = gzip.compress(b"WAL")[: -1 if is_cut else None]

    done = subprocess.run(("sh", "-c", instance.PUT, target), input=compressed, capture_output=True)

    assert (done.returncode == 0 and target.read_bytes() == b"WAL") is not is_cut


def test_the_files_of_a_standby_cluster_are_loaded_in_its_partner(tmp_path: Path, capsys) -> None:
    written = {name: tmp_path / name for name in (files.ARCHIVE, files.SCRIPT)}
    for path in written.values():
        path.touch()
    undo = {"notes": {}, "error": "", "is_compared": True, "differences": []}
    dumped = {"database": "app", "rows": {}, "undo": undo}

    report.extracted({"as_schema": "recovered", "diverged": "/d"}, dumped, "now", written, 5432, True)

    assert "primacy -i PARTNER_INVENTORY ssh primary" in capsys.readouterr().out
