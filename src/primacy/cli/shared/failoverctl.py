"""Runs failoverctl on a node, with this process's input and output."""

from __future__ import annotations

import json
import shlex
from collections.abc import Sequence

from primacy.cli.cluster.choose import any_standby, choose
from primacy.cli.cluster.connection import Cluster, Host
from primacy.cli.cluster.lasting import LastingRun
from primacy.cli.cluster.remote import NOT_FOUND, not_installed
from primacy.cli.cluster.terminal import attach, operator
from primacy.cli.cluster.transcript import Transcript
from primacy.cli.console import hints
from primacy.cli.console.errors import SessionLost
from primacy.cli.console.text import note
from primacy_base.common.typed_commands import CTL_VARIABLE, NODE_VARIABLE, PARTNER_VARIABLE, PROGRAM_VARIABLE

WATCH_OPTIONS = ("--watch", "-w", "--interval")
LONG_COMMANDS = ("verify", "backup", "restore", "reinit")  # their work outlives a connection
PATIENCE_S = 3.0  # for the other nodes, once one has answered
AS_POSTGRES = ("setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups", "--reset-env")


def run_verb(cluster: Cluster, node: str | None, args: Sequence[str]) -> int:
    """Like `run`, for a command of `primacy` other than `ctl`."""
    return run(cluster, node, args, is_verb=True)


def environment(host: Host, *, is_verb: bool, generation: str = "") -> list[str]:
    """Return the words that precede failoverctl in a command for `host`. `generation` is for its hints."""
    env = ["env", "LC_ALL=C.UTF-8", f"PRIMACY_OPERATOR={operator()}"]
    env += [f"{PROGRAM_VARIABLE}={hints.program(generation)}", f"{NODE_VARIABLE}={host.name}"]
    if not is_verb:
        env.append(f"{CTL_VARIABLE}=1")
    if partner := hints.partner():
        env.append(f"{PARTNER_VARIABLE}={shlex.join(partner)}")
    return env


def _environment_on(cluster: Cluster, host: Host, *, is_verb: bool) -> list[str]:
    return environment(host, is_verb=is_verb, generation=without_clients(cluster, host))


def without_clients(cluster: Cluster, host: Host) -> str:
    """Return the option that names the node's generation, unless that one is known to have the clients."""
    both = cluster.generations()
    return both.option_of(host) if both and both.option_of(host) != both.with_clients else ""


def run(cluster: Cluster, node: str | None, args: Sequence[str], *, is_verb: bool = False) -> int:
    """Run failoverctl with this process's input and output, and return its exit status."""
    if args[0] in LONG_COMMANDS:
        host = node_for(cluster, node, args)
        return run_long(cluster, host, _environment_on(cluster, host, is_verb=is_verb), args)

    is_watch = args[0] == "status" and any(arg.partition("=")[0] in WATCH_OPTIONS for arg in args)
    while True:
        host = node_for(cluster, node, args)
        argv = [*_environment_on(cluster, host, is_verb=is_verb), "failoverctl", *args]
        try:
            return unless_missing(host, attach(cluster.link(host), argv, prompts=True))
        except SessionLost:
            if node is not None or not is_watch:
                raise
            note(f"lost the connection to {host.name}")


def unless_missing(host: Host, status: int) -> int:
    """Return the exit status of failoverctl. Raises Failure if the node does not have that program."""
    if status == NOT_FOUND:
        raise not_installed(host.name)
    return status


def node_for(cluster: Cluster, node: str | None, args: Sequence[str]) -> Host:
    """Return the node on which a command of failoverctl runs."""
    if args[0] == "take-clients":
        cluster.ignore_clients()
    if node is not None:
        return cluster.node(node)

    if args[0] == "follow" and (busy := _with_last_work(cluster)):
        return busy
    needs_no_primary = args[0] == "failover" and "--force" in args
    if needs_no_primary and (standby := any_standby(cluster)):
        return standby
    return _any_node(cluster)


def run_long(cluster: Cluster, host: Host, env: Sequence[str], args: Sequence[str]) -> int:
    """Send a command once, and follow its work over as many connections as it takes. Returns its status."""
    lasting = LastingRun(cluster, host)
    argv = [*env, lasting.variable, "failoverctl", *args]
    transcripts = (Transcript(), Transcript())
    while True:
        try:
            status = attach(cluster.link(host), argv, prompts=True, outlives_us=True, transcripts=transcripts)
            return unless_missing(host, status)
        except SessionLost as lost:
            note(f"lost the connection to {host.name}; reconnecting")
            lasting.find_again(lost)
        argv = [*env, lasting.variable, *lasting.follow]
        for transcript in transcripts:
            transcript.reconnect()


def _with_last_work(cluster: Cluster) -> Host | None:
    """Return the node whose long work is running, or began last. The primary may have changed since."""

    def rank(host: Host) -> tuple[bool, float]:
        done = cluster.run(host, ("failoverctl", "follow", "--json"))
        state = json.loads(done.stdout) if done.ok else {}
        return state.get("running", False), state.get("began_at", 0)

    outcomes = cluster.on_each(cluster.nodes, rank, PATIENCE_S)
    ranked = [(found, host) for host, found in outcomes if isinstance(found, tuple) and any(found)]
    return max(ranked, key=lambda one: one[0])[1] if ranked else None


def _any_node(cluster: Cluster) -> Host:
    choice = choose(cluster)
    if choice.why_not_primary:
        note(f"{choice.why_not_primary}; using {choice.node.name}")
    return choice.node
