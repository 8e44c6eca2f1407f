"""`primacy` against SSH servers on loopback: host keys, deadlines, and the choice of a node."""

from __future__ import annotations

import contextlib
import json
import math
import shutil
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from socketserver import UnixStreamServer

import paramiko
import pytest

from primacy.cli.cluster import connection, inventory, ssh
from primacy.cli.cluster.choose import choose
from primacy.cli.cluster.connection import Cluster
from primacy.cli.cluster.terminal import SUPERVISOR
from primacy.cli.console.errors import Failure, HostKeyRejected, Interrupted, NoMonitor, Unreachable
from primacy_base.common import processes
from rehearsal.cluster import ROOT
from rehearsal.waiting import wait_for

from .ssh_server import TUNNEL, Server

PRIMACY = str(Path(sys.executable).with_name("primacy"))


@dataclass
class Site:
    folder: Path
    db1: Server
    db2: Server
    variables: dict[str, dict[str, object]]
    cluster: Cluster

    def failoverctl(self, primary: str, otherwise: str) -> None:
        for server in (self.db1, self.db2):
            status = json.dumps({"holder": primary})
            server.install("failoverctl", f"[ \"$1\" = status ] && echo '{status}' && exit\n{otherwise}")

    def start(self, *args: str) -> subprocess.Popen[str]:
        (self.folder / "hosts.json").write_text(json.dumps({"db": {"hosts": self.variables}}))
        command, pipe = [PRIMACY, "-i", str(self.folder / "hosts.json"), *args], subprocess.PIPE
        return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=pipe, stderr=pipe, text=True)


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Site]:
    monkeypatch.delenv("SSH_AUTH_SOCK", raising=False)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    db1, db2 = Server("db1", tmp_path), Server("db2", tmp_path)
    paramiko.ECDSAKey.generate().write_private_key_file(str(tmp_path / "key"))
    (tmp_path / "tunnel.py").write_text(TUNNEL)
    (tmp_path / "known_hosts").write_text(db1.known_hosts_line() + db2.known_hosts_line())
    variables = {server.name: server.variables(tmp_path) for server in (db1, db2)}
    monkeypatch.setattr(inventory, "read", lambda _: inventory.parse(variables))  # Ansible takes seconds
    cluster = Cluster()
    yield Site(tmp_path, db1, db2, variables, cluster)
    cluster.close()
    db1.stop()
    db2.stop()


def test_the_status_of_an_unfinished_build_says_how_to_continue_it(site: Site) -> None:
    asking = site.start("status")

    assert ("build is unfinished" in asking.communicate(timeout=120)[1], asking.returncode) == (True, 1)


def test_a_known_host_runs_commands_over_one_connection_with_arguments_as_text(site: Site) -> None:
    text = "größe '$HOME' `id`;\n*"

    echoed = site.cluster.run("db1", ["printf", "%s", text])
    failed = site.cluster.run("db1", ["sh", "-c", "cat; echo why >&2; exit 7"], stdin=b"input")

    assert (echoed.ok, echoed.stdout) == (True, text)
    assert (failed.status, failed.stdout, failed.stderr) == (7, "input", "why\n")
    assert site.db1.logins == 1


@pytest.mark.parametrize(
    "known_hosts",
    [
        pytest.param(lambda site: site.db2.known_hosts_line(), id="unknown"),
        pytest.param(lambda site: f"i-db1 {site.db2.known_hosts_line().split(' ', 1)[1]}", id="changed"),
        pytest.param(lambda site: f"@revoked {site.db1.known_hosts_line() * 2}", id="revoked"),
    ],
)
def test_a_host_with_the_wrong_key_is_rejected_before_the_login(
    site: Site, known_hosts: Callable[[Site], str]
) -> None:
    (site.folder / "known_hosts").write_text(recorded := known_hosts(site))

    with pytest.raises(HostKeyRejected):
        site.cluster.run("db1", ["true"])

    assert (site.db1.logins, (site.folder / "known_hosts").read_text()) == (0, recorded)


def test_any_key_is_accepted_if_the_inventory_checks_none(site: Site) -> None:
    (site.folder / "known_hosts").unlink()
    site.variables["db1"]["ansible_host_key_checking"] = False

    assert site.cluster.run("db1", ["true"]).ok
    with pytest.raises(HostKeyRejected):
        site.cluster.run("db2", ["true"])


def test_without_tunnel_or_alias_the_key_is_known_by_address_and_port(site: Site) -> None:
    options = f"-F none -i {site.folder}/key -o UserKnownHostsFile={site.folder}/known_hosts"
    site.variables["db1"]["ansible_ssh_common_args"] = options
    with pytest.raises(HostKeyRejected):
        site.cluster.run("db1", ["true"])

    key = site.db1.known_hosts_line().split(" ", 1)[1]
    (site.folder / "known_hosts").write_text(f"[127.0.0.1]:{site.db1.port} {key}")

    assert site.cluster.run("db1", ["true"]).ok


@pytest.fixture
def agent(site: Site, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """An ssh-agent with eight keys. db1 accepts only the last, whose file then gets a passphrase."""
    path, keys = site.folder / "agent", [site.folder / name for name in (*"1234567", "key")]
    with subprocess.Popen(["ssh-agent", "-D", "-a", path], stdout=subprocess.DEVNULL) as process:
        try:
            for key in keys:
                key.unlink(missing_ok=True)
                subprocess.run(["ssh-keygen", "-qt", "ed25519", "-N", "", "-f", key], check=True)
            wait_for("the agent", path.exists, 30)
            monkeypatch.setenv("SSH_AUTH_SOCK", str(path))
            subprocess.run(["ssh-add", "-q", *keys], check=True)
            subprocess.run(["ssh-keygen", "-qpa1", "-P", "", "-N", "phrase", "-f", keys[-1]], check=True)
            site.db1.authorized = (site.folder / "key.pub").read_text().split()[1]
            yield path
        finally:
            process.terminate()


@pytest.mark.parametrize("kept", ["private", "public"])
def test_the_inventorys_key_is_offered_before_the_ssh_agents_other_keys(
    site: Site, agent: Path, kept: str
) -> None:
    (site.folder / "key.pub").replace(site.folder / ("key" if kept == "public" else "elsewhere"))

    assert (site.cluster.run("db1", ["true"]).ok, site.db1.rejected) == (True, 0)


def test_the_agent_may_be_named_in_the_options(
    site: Site, agent: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("SSH_AUTH_SOCK")
    site.variables["db1"]["ansible_ssh_extra_args"] = f"-o IdentityAgent={agent}"

    assert site.cluster.run("db1", ["true"]).ok


@pytest.mark.parametrize("only", [True, False])
def test_the_agents_other_keys_are_offered_unless_the_options_forbid_it(
    site: Site, agent: Path, only: bool
) -> None:
    site.db1.authorized = (site.folder / "1.pub").read_text().split()[1]
    site.variables["db1"]["ansible_ssh_extra_args"] = f"-o IdentitiesOnly={'yes' if only else 'no'}"

    with pytest.raises(Unreachable) if only else contextlib.nullcontext():
        site.cluster.run("db1", ["true"])

    assert (site.db1.rejected, site.db1.logins) == (1, 0 if only else 1)


def test_output_of_the_login_shell_is_not_part_of_the_commands_output(site: Site) -> None:
    site.db1.profile = "echo hello; printf 'no newline'; "

    assert site.cluster.run("db1", ["echo", "{}"]).stdout == "{}\n"


def test_a_login_that_runs_no_commands_is_quoted_and_nothing_counts_as_started(site: Site) -> None:
    site.db1.profile = "echo Please login as admin; exit 142; "

    with pytest.raises(Unreachable) as raised:
        site.cluster.run("db1", ["true"])

    assert (type(raised.value), "Please login as admin" in raised.value.why) == (Unreachable, True)


@pytest.mark.slow
def test_logs_are_printed_in_a_locale_that_lacks_their_characters(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PYTHONIOENCODING", "latin-1")
    entry = json.dumps({"__CURSOR": "1", "__REALTIME_TIMESTAMP": "1", "MESSAGE": "5 €"})
    site.db1.install("journalctl", f"printf '%s\\n' '{entry}'")

    with site.start("logs", "--node", "db1") as process:
        output, _ = process.communicate(timeout=120)

    assert (process.returncode, output.split()[-1]) == (0, "\\u20ac")


def test_a_tunnel_that_fails_is_quoted_and_nothing_counts_as_started(site: Site) -> None:
    site.db1.stop()

    with pytest.raises(Unreachable) as raised:
        site.cluster.run("db1", ["true"])

    assert (type(raised.value), "tunnel refused" in raised.value.why) == (Unreachable, True)


def test_the_deadline_ends_a_command_that_hangs(site: Site) -> None:
    site.cluster.link("db1")

    with pytest.raises(Interrupted):
        site.cluster.run("db1", ["sleep", "3600"], timeout_s=0.5)

    assert site.cluster.run("db1", ["true"]).ok


def test_an_unresponsive_connection_interrupts_its_command_and_is_replaced(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(ssh, "ALIVE_EVERY_S", 0.05)
    monkeypatch.setattr(ssh, "SILENT_S", 2)
    pid_file = site.folder / "tunnel.pid"
    (site.folder / "tunnel.py").write_text(
        f"import os; open('{pid_file}', 'w').write(str(os.getpid())){TUNNEL}"
    )

    with pytest.raises(Interrupted):
        site.cluster.run("db1", ["sh", "-c", f"kill -STOP $(cat {pid_file}); sleep 3600"], timeout_s=math.inf)

    assert (site.cluster.run("db1", ["true"]).ok, site.db1.logins) == (True, 2)


@pytest.mark.slow
@pytest.mark.parametrize("number", [signal.SIGHUP, signal.SIGTERM, signal.SIGKILL], ids=lambda one: one.name)
def test_a_tunnel_ends_with_the_command_however_that_is_killed(site: Site, number: signal.Signals) -> None:
    """The AWS CLI's tunnel ignores the end of its input, and so does this one."""
    pid_file = site.folder / "tunnel.pid"
    (site.folder / "tunnel.py").write_text(
        f"import atexit, os, time; open('{pid_file}', 'w').write(str(os.getpid()))\n"
        f"atexit.register(time.sleep, 600){TUNNEL}"
    )
    running = site.folder / "running"
    with site.start("ssh", "db1", "--", "sh", "-c", f"touch {running}; sleep 600") as command:
        wait_for("the remote command", running.exists, 300)
        tunnel = processes.name(int(pid_file.read_text()))
        assert tunnel

        command.send_signal(number)

    wait_for("the end of the tunnel", lambda: not processes.is_running(tunnel), 60)


@pytest.mark.parametrize(
    ("sent", "sees_the_end"), [(b"3\nabc0\n", True), (b"3\nabc", False), (b"9\nabc", False)]
)
def test_a_lost_connection_is_not_the_end_of_the_input(
    tmp_path: Path, sent: bytes, sees_the_end: bool
) -> None:
    command = [sys.executable, "-Ic", SUPERVISOR, "plain", "sh", "-c", "cat; touch ended"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, cwd=tmp_path) as process:
        assert process.stdin is not None
        assert process.stdout is not None
        process.stdin.write(sent)
        process.stdin.close()
        assert process.stdout.read(3) == b"abc"
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(60 if sees_the_end else 0.5)
        process.stdout.close()

        assert (process.wait(60), (tmp_path / "ended").exists()) == (0 if sees_the_end else 130, sees_the_end)


def test_a_host_that_never_answers_is_not_waited_for(site: Site) -> None:
    site.failoverctl("db1", "")
    with socket.create_server(("127.0.0.1", 0)) as mute:
        site.variables["db1"] |= {"ansible_port": mute.getsockname()[1], "ansible_ssh_timeout": 3600}
        with pytest.raises(Unreachable):
            site.cluster.run("db1", ["true"], timeout_s=0.3)

        assert site.cluster.on_any_node(["true"], timeout_s=3600).host == "db2"
        choice = choose(site.cluster, patience_s=0.1)

    assert (choice.node.name, choice.primary) == ("db2", "db1")


@pytest.mark.parametrize("primary", ["db1", "db2"])
def test_the_primary_is_chosen(site: Site, primary: str) -> None:
    site.failoverctl(primary, "")

    assert choose(site.cluster, patience_s=60).node.name == primary


@pytest.mark.parametrize(("primary", "logins_at_db1"), [("db2", 0), ("db1", 1)])
def test_other_nodes_are_asked_only_if_the_last_primary_no_longer_is(
    site: Site, monkeypatch: pytest.MonkeyPatch, primary: str, logins_at_db1: int
) -> None:
    class Agent(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.wfile.write(f"HTTP/1.0 200 -\r\n\r\n{json.dumps({'holder': primary})}".encode())

    (site.folder / "cached.json").touch()
    monkeypatch.setattr(inventory, "_cache", lambda _: site.folder / "cached.json")
    inventory.remember_primary((), "db2")
    site.failoverctl(primary, "")
    monkeypatch.setattr("primacy.cli.cluster.choose.CONTROL_SOCKET", site.folder / "agent")
    monkeypatch.setattr("primacy.cli.cluster.choose.HEAD_START_S", 60)
    with UnixStreamServer(str(site.folder / "agent"), Agent) as agent:
        threading.Thread(target=agent.handle_request, daemon=True).start()
        choice = choose(site.cluster, patience_s=60)

    assert (choice.node.name, inventory.last_primary(()), site.db1.logins) == (
        primary,
        primary,
        logins_at_db1,
    )


def test_without_a_primary_a_node_whose_agent_answers_is_chosen(site: Site) -> None:
    site.failoverctl("", "")
    site.db1.install("failoverctl", "exit 1")

    assert choose(site.cluster, patience_s=60).node.name == "db2"


def test_the_monitor_is_queried_through_one_channel_even_if_it_starts_later(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    class Echo(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            status = 404 if self.path == "/none" else 200
            self.wfile.write(f"HTTP/1.0 {status} -\r\n\r\n{json.dumps([self.path, 'x' * 100_000])}".encode())

    monkeypatch.setattr(connection, "MONITOR_SOCKET", "monitor.sock")
    site.db1.install("sudo", 'echo >> starts; shift 2; exec "$@"')
    with pytest.raises(NoMonitor):
        site.cluster.monitor("db1", "/load", timeout_s=60)

    monkeypatch.chdir(site.db1.programs)
    with UnixStreamServer("monitor.sock", Echo) as monitor:
        threading.Thread(target=monitor.serve_forever, args=(0.01,), daemon=True).start()
        answer = site.cluster.monitor("db1", "/load", node="a b\n", since=None)
        with pytest.raises(Failure) as raised:
            site.cluster.monitor("db1", "/none")
        monitor.shutdown()

    assert answer == ["/load?node=a+b%0A", "x" * 100_000]
    assert (type(raised.value), Path("starts").read_text()) == (Failure, "\n")


@pytest.mark.slow
@pytest.mark.parametrize(("option", "node"), [("--force", "db2"), ("--to=db2", "db1")])
def test_a_forced_failover_does_not_go_through_the_primary(site: Site, option: str, node: str) -> None:
    site.failoverctl("db1", "touch orders")

    with site.start("ctl", "failover", option) as process:
        process.communicate(timeout=90)

    assert [name for name in ("db1", "db2") if (getattr(site, name).programs / "orders").exists()] == [node]


def test_a_command_whose_connection_is_lost_is_not_sent_again(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PRIMACY_OPERATOR", "ana maria")
    site.failoverctl("db1", 'echo "$PRIMACY_OPERATOR: $*" >> orders; sleep 60')
    orders = site.db1.programs / "orders"
    with site.start("ctl", "switchover", "--yes") as process:
        wait_for("the order to arrive", lambda: orders.exists() and orders.read_text() != "", 90)
        site.db1.stop()
        process.communicate(timeout=30)

    assert (process.returncode, orders.read_text()) == (255, "ana maria: switchover --yes\n")
    assert not (site.db2.programs / "orders").exists()


@pytest.mark.slow
def test_ansible_renders_the_example_inventory_again_when_it_changes(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.delenv("PRIMACY_SECRETS_DIR", raising=False)
    monkeypatch.chdir(tmp_path)  # as with the installed package: no ansible.cfg
    folder = shutil.copytree(ROOT / "inventory/example", tmp_path / "mine")
    (folder / "aws_ec2.yml").unlink()

    for instance in ("i-old", "i-new"):
        (folder / "hosts.yml").write_text(f"db: {{hosts: {{db1: {{primacy_instance: {{id: {instance}}}}}}}}}")
        read = inventory.read(["mine"])

        assert (read.name, read.secrets_dir) == ("primacy", folder / ".secrets")
        assert [(host.name, host.instance_id) for host in read.hosts] == [("db1", instance)]
        assert f"HostKeyAlias={instance}" in read.hosts[0].ssh_arguments
        assert inventory.cached(["mine"]) == read


@pytest.mark.slow
@pytest.mark.parametrize(("first", "expected"), [("stopped", "pending"), ("running", "running")])
def test_a_fresh_listing_is_reused_unless_it_has_a_stopped_node(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, first: str, expected: str
) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setattr(inventory, "RENDER_AGAIN_TIMEOUT_S", 120)
    monkeypatch.chdir(tmp_path)
    script, answer = tmp_path / "ec2.sh", tmp_path / "answer"
    script.write_text(f"#!/bin/sh\ncat {answer}\n")
    script.chmod(0o755)

    for state in (first, "pending"):
        variables = {"db1": {"ec2_state": {"name": state}}}
        answer.write_text(json.dumps({"db": ["db1"], "_meta": {"hostvars": variables}}))
        (host,) = inventory.read([str(script)]).hosts

    assert host.state == expected


@pytest.mark.slow
def test_cached_hosts_replace_an_unreadable_inventory_but_not_an_empty_one(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setattr(inventory, "FRESH_S", 0)
    monkeypatch.setattr(inventory, "RENDER_AGAIN_TIMEOUT_S", 120)
    monkeypatch.chdir(tmp_path)
    script, answer = tmp_path / "ec2.sh", tmp_path / "answer"
    script.write_text(f"#!/bin/sh\ncat {answer}\n")
    script.chmod(0o755)
    answer.write_text(json.dumps({"db": ["db1"], "_meta": {"hostvars": {}}}))
    first = inventory.read([str(script)])

    answer.unlink()
    assert inventory.read([str(script)]) == first

    answer.write_text(json.dumps({"app": ["app1"], "_meta": {"hostvars": {}}}))
    with pytest.raises(Failure):
        inventory.read([str(script)])
