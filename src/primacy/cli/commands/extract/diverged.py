"""The source of `primacy extract --diverged`: finds the WAL on a node, and copies it to the instance."""

from __future__ import annotations

import re

from primacy.cli.cluster.connection import Cluster, Host, none_answers
from primacy.cli.cluster.remote import Json, answer_of
from primacy.cli.commands.extract.instance import POLL_S, PROGRAM, UNREACHABLE_S, Instance
from primacy.cli.console.errors import Failure, Unreachable
from primacy.cli.console.text import note
from primacy.cli.playbook.screen import Screen
from primacy_base.common import wait

ID = re.compile(r"\d{8}T\d{6}Z")
FIND_S = 60.0
FILE_S = 600.0
HISTORY = "`primacy history` shows the ID once the old primary has rejoined."


def parse(typed: str) -> str:
    """Return the ID, also from the directory's path. Raises Failure."""
    name = typed.strip().rstrip("/").rpartition("/")[2].upper()
    if not ID.fullmatch(name):
        raise Failure("BadArgument", f"--diverged {typed!r} is not an ID such as 20261224T164005Z", HISTORY)
    return name


def find(cluster: Cluster, name: str) -> tuple[Host, str]:
    """Return the node and the directory of this ID. Of several, the one with the most WAL. Raises Failure."""

    def ask(node: Host) -> Json:
        done = cluster.run(node, [*PROGRAM, "find-diverged", "{}"], FIND_S)
        return dict(answer_of(done, "the search of diverged/")["kept"])

    both = cluster.generations()
    nodes = [*both.old, *both.new] if both else cluster.nodes
    outcomes = dict(cluster.on_each([node for node in nodes if not node.is_off], ask))
    failures = [outcome for outcome in outcomes.values() if isinstance(outcome, Failure)]
    answers = {node: outcome for node, outcome in outcomes.items() if not isinstance(outcome, Failure)}
    if having := [node for node, kept in answers.items() if name in kept]:
        node = max(having, key=lambda one: (answers[one][name]["bytes"], one.name))
        return node, answers[node][name]["directory"]

    if failures and not answers:
        are_silent = all(isinstance(failure, Unreachable) for failure in failures)
        raise none_answers(cluster.name, failures) if are_silent else failures[0]
    for failure in failures:
        note(failure.message)
    others = sorted(f"{other} on {node.name}" for node, kept in answers.items() for other in kept)
    message = (
        f"no node of {cluster.name} that answers has diverged/{name}; they have {', '.join(others) or 'none'}"
    )
    hint = (
        f"{HISTORY} In a pair, use the inventory of the cluster that lost the commits. If the directory is"
        " gone, only what that node archived is left: replace --diverged by --to now --timeline N."
    )
    raise Failure("RestoreRefused", message, hint)


def copy(cluster: Cluster, node: Host, plan: Json, instance: Instance) -> str:
    """Copy the plan's files through the controller's memory, and return where they are. Raises Failure."""
    screen = Screen()
    try:
        screen.phase(f"Copy the diverged WAL from {node.name}")
        for number, name in enumerate(plan["files"], 1):
            screen.running(f"file {number} of {len(plan['files'])}")
            instance.put(f"diverged/{name}", _compressed(cluster, node, f"{plan['directory']}/{name}"))
    finally:
        screen.erase_status()
    return instance.path("diverged")


def _compressed(cluster: Cluster, node: Host, path: str) -> bytes:
    """Read a file as gzip, whose checksum the instance verifies."""
    why = ""
    for _ in wait.poll(UNREACHABLE_S, every_s=POLL_S):
        try:
            done = cluster.run(node, ["nice", "gzip", "--fast", "--stdout", "--", path], FILE_S)
        except Unreachable as error:
            why = error.message
            continue
        if done.ok:
            return done.raw
        why = f"{node.name}: {done.error_line}"
        break
    raise Failure("ExtractFailed", f"cannot read {path}: {why}", "Repeat the command.")
