"""A move that an earlier release has begun can be finished. Release 0.1.2 compared dumps."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = [pytest.mark.lab, pytest.mark.slow]

ROOT = Path(__file__).parents[3]
BEGIN = """
import sys, threading, time
from pathlib import Path
from PACKAGE import commands, service, state, work
local, programs, data, address, source = sys.argv[1:]
node = work.Node(local, Path(programs), Path(data), Path(data), Path(data), lambda _: address, None)
assert commands.start(node, state.Options(source, freeze_schema=True))["ok"]
assert commands.__file__.startswith(str(Path.cwd()))
threading.Thread(target=service.Service(node).run, args=(threading.Event(),), daemon=True).start()
while commands.status(node)["phase"] != "replicating":
    time.sleep(0.5)
for verb in ("verify", "switch"):
    request = commands.request(node, verb)["id"]
    while not (answer := commands.follow(node, request))["done"]:
        pass
    assert answer["result"]["ok"], answer
"""


@pytest.mark.parametrize(
    ("commit", "package"), [("345bc99b", "failover_agent.migration"), ("96dd655c", "primacy.node.migrate")]
)
def test_a_migration_switched_by_an_earlier_release_can_switch_back_and_finish(
    move_of, tmp_path, commit, package
):
    archive = subprocess.run(("git", "archive", f"{commit}:src"), cwd=ROOT, check=True, capture_output=True)
    subprocess.run(("tar", "-x"), cwd=tmp_path, input=archive.stdout, check=True)
    move = move_of("CREATE EXTENSION pg_trgm; CREATE VIEW ids AS SELECT l.id FROM ledger l", old=14)
    move.source.sql("COMMENT ON ROLE app IS 'the shop'; ALTER ROLE mover SUPERUSER")
    node = move.node
    args = (node.local, node.bin_dir, node.data_dir, node.address(None), move.options().source)
    begin = BEGIN.replace("PACKAGE", package)
    subprocess.run((sys.executable, "-c", begin, *args), cwd=tmp_path, check=True, timeout=300)

    move.serve()

    move.succeed("back", "switch", "finish")
    assert move.target.value("SELECT extowner::regrole::text FROM pg_extension WHERE oid > 16383") == "app"
