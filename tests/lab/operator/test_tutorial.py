"""Every command of the tutorial works as printed, and gives the results that the text promises."""

from __future__ import annotations

import json
import os
import re
import subprocess
from contextlib import ExitStack
from functools import partial

import pytest

from rehearsal.cluster import ROOT, Cluster
from rehearsal.waiting import wait_for
from tests.lab.labs import LAB, removed_afterwards

pytestmark = pytest.mark.lab

COMMANDS = re.findall(r"^    (\./run .*)$", (ROOT / "docs/getting-started/tutorial.md").read_text(), re.M)
SOON_S = 180.0


def typed(cluster: Cluster, command: str) -> subprocess.CompletedProcess[str]:
    given = os.environ | {"EC2_LAB": cluster.lab.name}
    done = subprocess.run(["sh", "-c", command], cwd=ROOT, env=given, capture_output=True, text=True)
    print(f"$ {command}\n{done.stdout}{done.stderr}")
    return done


def rows(cluster: Cluster, command: str) -> tuple[str, int] | None:
    """The node that answered and its count. A reader is slower than a failover; this test repeats instead."""
    found = re.search(r"(db\d) +\| +(\d+)", typed(cluster, f"timeout 20 {command}").stdout)
    return (found[1], int(found[2])) if found else None


def history(cluster: Cluster, command: str) -> list[tuple[str, str]]:
    """The last changes, oldest first, once the cut's is among them."""
    changes = json.loads(typed(cluster, f"{command} --json --limit 3").stdout)["changes"]
    told = [(change["kind"], change["lost"]["state"]) for change in reversed(changes)]
    return told if [kind for kind, _ in told] == ["failover", "switchover", "failover"] else []


def test_three_failures_lose_no_row_and_the_page_stays_open() -> None:
    answers = []
    with removed_afterwards(f"{LAB}-tutorial") as lab, ExitStack() as terminals:
        cluster = Cluster(lab)
        for command in COMMANDS:
            if command.endswith(("crash db1", "cut db1")):
                cluster.successor()  # waits for a synchronous standby, as the text asks
            if command == "./run primacy page":
                cluster.switch_over("db1")
                given = os.environ | {"EC2_LAB": lab.name, "BROWSER": "true"}
                page = terminals.enter_context(subprocess.Popen(command.split(), cwd=ROOT, env=given))
                terminals.callback(page.terminate)
            elif "count(*)" in command:
                answers.append(wait_for("the rows", partial(rows, cluster, command), SOON_S))
            elif command.endswith("history"):
                changes = wait_for("the history", partial(history, cluster, command), SOON_S)
                assert typed(cluster, command).returncode == 0
                assert page.poll() is None
            else:
                assert typed(cluster, command).returncode == 0
        assert not lab.is_up()

    assert [count for _, count in answers] == [1000, 1001, 1001]
    assert "db1" not in [node for node, _ in answers]
    assert [lost for _, lost in changes] == ["nothing"] * 3
