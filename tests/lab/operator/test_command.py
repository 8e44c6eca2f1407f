"""`primacy ctl`, `psql` and `logs` against real hosts, through the inventory's tunnel."""

from __future__ import annotations

import json
import os
import select
import signal
import subprocess
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, replace
from pathlib import Path

import pytest

from primacy.cli.cluster import connection
from rehearsal.cluster import Cluster
from rehearsal.settings_file import write_settings
from rehearsal.waiting import wait_for
from tests.lab.conftest import SPEC
from tests.lab.labs import inventory_of

from .command import PRIMACY, environment, primacy, start

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

NAME = "select current_setting('cluster_name')"


@dataclass
class Screen:
    """What a process has written to a terminal or pipe."""

    fd: int
    text: str = ""

    def expect(self, wanted: str, timeout_s: float = 90) -> None:
        """Wait for `wanted`, and forget everything up to it."""
        end = time.monotonic() + timeout_s
        while wanted not in self.text:
            ready = select.select([self.fd], [], [], max(end - time.monotonic(), 0))[0]
            assert ready, f"no {wanted!r} in {self.text!r}"
            data = os.read(self.fd, 65536)
            assert data, f"no {wanted!r} in {self.text!r}"
            self.text += data.decode(errors="replace")
        self.text = self.text.partition(wanted)[2]

    def type(self, keys: str) -> None:
        os.write(self.fd, keys.encode())


@contextmanager
def on_terminal(
    cluster: Cluster, *words: str, piped: bool = False
) -> Iterator[tuple[subprocess.Popen[bytes], Screen]]:
    master, terminal = os.openpty()
    with subprocess.Popen(
        [PRIMACY, *words],
        env=environment(cluster) | {"TERM": "xterm"},
        stdin=terminal,
        stdout=subprocess.PIPE if piped else terminal,
        stderr=terminal,
    ) as process:
        try:
            yield process, Screen(master)
        finally:
            process.kill()
            os.close(master)
            os.close(terminal)


def log(cluster: Cluster, node: str, text: str) -> None:
    unit = ("systemd-run", "--quiet", "--wait", "--collect", "--unit=primacy-test")
    cluster.lab.execute(node, *unit, "sh", "-c", 'echo "$0"; sleep 0.3', text)


def sleepers(cluster: Cluster, node: str) -> str | None:
    return cluster.try_query(node, "select count(*) from pg_stat_activity where wait_event = 'PgSleep'")


def test_psql_runs_piped_input_on_the_primary(cluster: Cluster) -> None:
    done = primacy(cluster, "psql", "-At", stdin=f"{NAME}, pg_is_in_recovery();")

    assert done.stdout == f"{cluster.primary()}|f\n"


def test_arguments_stay_text_and_the_exit_status_is_the_programs(cluster: Cluster) -> None:
    standby = next(node for node in cluster.nodes() if node != cluster.primary())
    text = 'größe "$HOME" `id`; * \\'

    echoed = primacy(cluster, "psql", "--node", standby, "-Atc", f"{NAME}, $t${text}$t$")
    failed = primacy(cluster, "psql", "-v", "ON_ERROR_STOP=1", stdin="select 1/0;", check=False)
    unknown = primacy(cluster, "ctl", "no such; command", check=False)

    assert echoed.stdout == f"{standby}|{text}\n"
    assert (failed.returncode, failed.stdout, "division by zero" in failed.stderr) == (3, "", True)
    assert (unknown.returncode, "no such; command" in unknown.stderr) == (2, True)


def test_megabytes_pass_through_psql_in_both_directions(cluster: Cluster) -> None:
    rows = "".join(f"{number:0100}\n" for number in range(50_000))
    steps = ("-c", "create temp table t (x text)", "-c", "copy t from stdin", "-c", "copy t to stdout")

    assert primacy(cluster, "psql", "-q", *steps, stdin=rows).stdout == rows


def test_ctrl_c_cancels_a_query_with_and_without_a_terminal(cluster: Cluster) -> None:
    primary = cluster.primary()
    with on_terminal(cluster, "psql") as (process, screen):
        screen.expect("postgres=#")
        screen.type("select pg_sleep(600);\r")
        wait_for("the query to run", lambda: sleepers(cluster, primary) == "1", 60)
        screen.type("\x03")
        screen.expect("canceling statement")
        screen.expect("postgres=#")
        screen.type("\\q\r")
        assert process.wait(60) == 0
    with start(cluster, "psql", "-c", "select pg_sleep(600)") as piped:
        wait_for("the query to run", lambda: sleepers(cluster, primary) == "1", 60)
        piped.send_signal(signal.SIGINT)
        wait_for("the query to be cancelled", lambda: sleepers(cluster, primary) == "0", 60)


def test_a_prompt_is_answered_even_if_the_output_is_piped(cluster: Cluster) -> None:
    before = cluster.primary()
    with on_terminal(cluster, "ctl", "switchover") as (process, screen):
        screen.expect("[y/N]")
        screen.type("n\r")
        assert (process.wait(60), cluster.primary()) == (1, before)
    with on_terminal(cluster, "ctl", "switchover", "--json", piped=True) as (process, screen):
        screen.expect("[y/N]")
        screen.type("y\r")
        outcome = json.loads(process.communicate(timeout=120)[0])

    cluster.wait_until_healthy(SPEC.nodes)
    assert (outcome["from"], outcome["target"]) == (before, cluster.primary())


def test_logs_are_merged_by_time_with_control_characters_escaped(cluster: Cluster) -> None:
    since = f"@{time.time():.3f}"
    order = ["db3", "db1", "db2", "db1"]
    for node in order:
        log(cluster, node, "mark \x1b[2J")

    words = ("logs", "--since", since, "--unit", "primacy-test")
    entries = [json.loads(line) for line in primacy(cluster, *words, "--json").stdout.splitlines()]
    text = primacy(cluster, *words).stdout

    assert [entry["node"] for entry in entries if entry["message"] == "mark \x1b[2J"] == order
    assert "\x1b" not in text
    assert "db3 primacy-test: mark \\x1b[2J\n" in text


def test_every_nodes_monitor_answers_over_ssh(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    for name, value in environment(cluster).items():
        monkeypatch.setenv(name, value)

    with closing(connection.Cluster()) as hosts:
        answers = {node.name: hosts.monitor(node, "/status", timeout_s=60)["node"] for node in hosts.nodes}

    assert answers == {node: node for node in cluster.nodes()}


def test_when_the_primary_dies_nothing_is_sent_again_and_the_others_answer(cluster: Cluster) -> None:
    victim = cluster.primary()
    with (
        start(cluster, "logs", "-f", "--since", f"@{time.time():.3f}", "--unit", "primacy-test") as logs,
        start(cluster, "psql", "-c", "select pg_sleep(600)") as query,
        on_terminal(cluster, "ctl", "status", "--watch") as (watch, screen),
    ):
        assert logs.stdout is not None
        followed = Screen(logs.stdout.fileno())
        log(cluster, victim, "before the crash")
        followed.expect(f"{victim} primacy-test: before the crash")
        screen.expect("streaming")
        wait_for("the query to run", lambda: sleepers(cluster, victim) == "1", 60)

        cluster.lab.fault("crash", victim)
        try:
            status = json.loads(primacy(cluster, "ctl", "status", "--json").stdout)
            merged = primacy(cluster, "logs", "--json")
            named = primacy(cluster, "ctl", "status", "--node", victim, check=False)
            assert query.wait(90) == 255
            screen.expect(f"lost the connection to {victim}")
            screen.expect("silent")
            assert watch.poll() is None
        finally:
            cluster.lab.fault("start", victim)
        cluster.wait_until_healthy(SPEC.nodes)
        log(cluster, victim, "after the crash")
        Screen(logs.stderr.fileno()).expect(f"{victim} answers again")
        followed.expect(f"{victim} primacy-test: after the crash")

    others = set(cluster.nodes()) - {victim}
    assert {member["name"] for member in status["members"]} == set(cluster.nodes())
    assert {json.loads(line)["node"] for line in merged.stdout.splitlines()} == others
    assert victim in merged.stderr
    assert (named.returncode, named.stdout) == (1, "")


def test_reports_start_no_ansible_and_are_right_after_a_failover_and_a_replacement(
    cluster: Cluster, tmp_path: Path
) -> None:
    ours, theirs = tmp_path / "ours", tmp_path / "theirs"

    def ask(*words: str) -> str:
        return primacy(cluster, *words, cache=ours).stdout.strip()

    def reports() -> set[str]:
        """Return the nodes that the reports take for the primary."""
        ask("dsn")
        shown, status = (json.loads(ask(*words.split(), "--json")) for words in ("config show", "status"))
        return {shown["node"], status["holder"]}

    def written() -> dict[Path, int]:
        """Each run of Ansible replaces one of these."""
        files = (file for file in (ours / "primacy").iterdir() if file.suffix != ".primary")
        return {file: file.stat().st_ino for file in files}

    def logins(node: str) -> int:
        return cluster.lab.execute(node, "journalctl", "--unit=ssh", "--output=cat").count(
            "Accepted publickey"
        )

    first = cluster.primary()
    assert reports() == {first}
    for file in written():
        os.utime(file, (time.time() - 600,) * 2)
    before = written(), logins(first)
    assert (reports(), (written(), logins(first))) == ({first}, before)
    assert (ask("psql", "-Atc", NAME), written()) == (first, before[0])

    cluster.lab.fault("crash", first)
    try:
        wait_for("a failover", lambda: json.loads(ask("status", "--json"))["holder"] not in ("", first), 120)
    finally:
        cluster.lab.fault("start", first)
    cluster.wait_until_healthy(SPEC.nodes)
    assert {*reports(), ask("psql", "-Atc", NAME)} == {cluster.primary()}

    standby = cluster.successor()
    started = ("psql", "--node", standby, "-Atc", "select pg_postmaster_start_time()")
    old = ask(*started)
    whole = inventory_of("primacy", tmp_path)  # `replace` applies it, so it needs the cluster's settings
    write_settings(Path(whole, "group_vars/all/spec.yml"), SPEC.inventory_variables())
    primacy(replace(cluster, inventory=whole), "replace", standby, "--yes", timeout_s=1800, cache=theirs)

    assert old != ask(*started) == cluster.query(standby, started[-1])
    assert reports() == {cluster.primary()}
