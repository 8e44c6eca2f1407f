"""The verbs of a physical migration, which call `primacy-node migrate-physical` on the nodes.

Each can be repeated after an interruption. The source's superuser password travels on standard input, and
is stored nowhere.
"""

from __future__ import annotations

import contextlib
import json
import math
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any

import click

from primacy.cli.cluster import inventory, operations
from primacy.cli.cluster.choose import choose
from primacy.cli.cluster.connection import Cluster, Host
from primacy.cli.cluster.remote import NODE_PROGRAM, Json, Refused, answer_of
from primacy.cli.commands.migrate import physical_record as record
from primacy.cli.commands.migrate import physical_report, preview, report, source
from primacy.cli.commands.migrate.remote import with_problem
from primacy.cli.console.errors import Failure
from primacy.cli.console.text import progress
from primacy.cli.playbook.run_ansible import play
from primacy.node.upgrade.findings import listed
from primacy_base.common.wait import poll

Outcome = tuple[Json, Iterable[str]]

PROGRAM = (NODE_PROGRAM, "migrate-physical")
CALL_S = 3000.0  # a checkpoint, or the catalogs of many databases
FENCE_S = 300.0  # for the operator to demote the source
POLL_S = 2.0
PROBLEM_S = 90.0
NOT_DONE = "Nothing was changed. Add --yes to do it."
INTERRUPTED = {
    "switch": "The switch may still complete, so do not promote the source. Run"
    " `primacy migrate switch --yes` to continue, or `primacy migrate back --yes` to cancel it.",
    "back": "Do not promote the source before `primacy migrate back --yes` has succeeded.",
}
# The parameters that only a logical migration has.
LOGICAL = {
    *("version", "databases", "no_reverse", "freeze_schema", "accept_definitions", "source_is_gone"),
    *("remove_old", "no_verify", "keep_copy"),
}


def is_meant(verb: str, cluster: Cluster, is_flagged: bool) -> bool:
    """True if --physical is given or implied. Raises Failure if no other migration is possible."""
    if is_flagged or record.exists(cluster):
        return True
    if not record.is_awaited(cluster) or choose(cluster).primary:
        return False
    if verb == "status":
        return True

    hint = (
        "Run `primacy migrate check --physical --from SOURCE`. For a logical migration, remove"
        " primacy_move_in from the inventory, and run `primacy apply`."
    )
    raise Failure("NoDatabase", f"{cluster.name} has no database, and awaits a physical migration", hint)


def run(verb: str, cluster: Cluster, params: dict[str, Any]) -> Outcome:
    context = click.get_current_context()
    for option in context.command.params:
        if option.name in LOGICAL and params.pop(option.name):
            raise click.UsageError(f"{option.opts[0]} does not apply to a physical migration.")
    if context.get_parameter_source("timeout_s") is click.core.ParameterSource.DEFAULT:
        params["timeout_s"] = FENCE_S
    if verb not in ("check", "start", "status") and not record.exists(cluster):
        hint = "Run `primacy migrate start --physical --from SOURCE`."
        raise Failure("NoMigration", "no physical migration is under way", hint)

    try:
        return VERBS[verb](cluster, **params)
    except KeyboardInterrupt:
        raise Failure(
            "Canceled", "interrupted", INTERRUPTED.get(verb, "Repeat the command to continue.")
        ) from None


def check(cluster: Cluster, address: str | None, ignore: Sequence[str]) -> Outcome:
    answer = _check(cluster, _request(cluster, address, ignore))
    shown = {key: answer[key] for key in ("findings", "databases", "settings", "inventory")}
    done = f"Can be moved: {', '.join(answer['databases'])}"
    return shown, (*preview.lines(answer["inventory"]), *report.findings(answer["findings"]), done)


def start(cluster: Cluster, address: str | None, ignore: Sequence[str], dry_run: bool) -> Outcome:
    if dry_run:
        return check(cluster, address, ignore)

    if record.is_finishing(cluster):
        raise Failure("Busy", "the migration is being finished", "Run `primacy migrate finish --yes` again.")

    findings = []
    request = ""
    if address is not None or not record.exists(cluster):
        request = _request(cluster, address, ignore)
        checked = _check(cluster, request)
        findings = checked["findings"]
        progress("Creating this cluster's roles and replication slot on the source")
        record.save(cluster, _call(cluster, cluster.nodes[0], "prepare", stdin=request), checked["declared"])

    progress("Configuring the nodes, which then copy the source. `primacy migrate status` shows the copy.")
    _apply(cluster)
    if request and _call(cluster, choose(cluster).node, "compare", stdin=request)["different"]:
        progress("The source's libraries differ, so the nodes admit no readers until the switch.")
    done = "This cluster follows the source. Test the clients' logins, then run `primacy migrate switch`."
    return {"findings": findings}, (*report.findings(findings), done)


def _request(cluster: Cluster, address: str | None, ignore: Sequence[str]) -> str:
    if address is None:
        raise click.UsageError("Give --from, with all servers of the source.")
    operations.require(cluster, "physical-migration")
    return json.dumps(source.resolve(address) | record.of_inventory(cluster) | {"ignore": list(ignore)})


def _check(cluster: Cluster, request: str) -> Json:
    """Check on every node, and return one answer with the findings of all. Raises Failure for an error."""
    progress("Checking the source from every node")
    outcomes = _on_all(cluster, "check", request)
    answers = [one.answer if isinstance(one, Refused) else one for one in outcomes]
    checked = [one for one in answers if isinstance(one, dict) and "findings" in one]
    findings = list({_identity(one): one for answer in checked for one in answer["findings"]}.values())

    # The source's settings may hold secrets, so they leave the answers that --json prints.
    behaviors = [answer.pop("behavior") for answer in checked if "behavior" in answer]
    found = preview.NOTHING
    if behaviors:
        found = preview.preview(cluster.inventory, cluster.nodes[0].name, behaviors[0])
    shown = {"findings": findings + found.findings, "settings": found.settings, "inventory": found.inventory}

    for outcome in outcomes:
        if isinstance(outcome, Refused):
            outcome.answer |= shown
        if isinstance(outcome, Failure):
            raise outcome
    return checked[0] | shown | {"declared": found.declared}


def _identity(finding: Json) -> str:
    """The source refuses each node with another message, but one hint has the lines for all."""
    return str(finding["hint" if finding["check"] == "hba" else "message"])


def status(cluster: Cluster, wait: bool, watch: bool) -> Outcome:
    if not record.exists(cluster):
        return {"phase": "none"}, ["There is no migration."]

    as_json = click.get_current_context().params["as_json"]
    healthy_at = time.monotonic()
    shown: object = None
    for _ in poll(math.inf, POLL_S):
        state = _state(cluster)
        lines = list(physical_report.status(state))
        if not state["problem"]:
            healthy_at = time.monotonic()
        is_settled = state["phase"] != "copying" or time.monotonic() - healthy_at > PROBLEM_S
        if not watch and (is_settled or not wait):
            break

        if watch:
            physical_report.redraw(
                [json.dumps({"ok": True} | state)] if as_json else lines, clears=not as_json
            )
        elif (nodes := physical_report.nodes(state)) != shown:
            progress(f"{time.strftime('%X')}  {nodes}")
            shown = nodes
    return with_problem(state), lines


def _state(cluster: Cluster) -> Json:
    try:
        return _on_holder(cluster, "status")
    except Refused as refused:
        if refused.name != "NoMigration":
            raise
    if record.is_finishing(cluster):
        raise Failure(
            "Busy", "`finish` is not complete", "Unless it runs, run `primacy migrate finish --yes`."
        )
    hint = "Unless it runs, run `primacy migrate start`."
    raise Failure("NotReady", "`start` has prepared the source, and not yet the nodes", hint)


def verify(cluster: Cluster) -> Outcome:
    progress("Checking that the nodes sort the indexes on text as the source does")
    answer = _call(cluster, choose(cluster).node, "verify", timeout_s=math.inf)  # it grows with the data
    right = f"Of the indexes that the nodes may compute differently, {answer['checked']} are right so far."
    return answer, (right, *answer["notes"])


def switch(cluster: Cluster, yes: bool, timeout_s: float) -> Outcome:
    state = _state(cluster)
    if state["clients_on"] == "source":  # otherwise clients are waiting, and nothing may hold them up
        _require_databases(cluster, state)

    node = choose(cluster).node
    begun = _call(cluster, node, "begin", *([] if yes else ["--dry-run"]), timeout_s=math.inf)  # it verifies
    action = begun["action"]
    if not yes:
        plan = list(physical_report.action("The switch would wait until you demote the source", action))
        plan = plan or ["The source has no primary. The switch would make this cluster the writer."]
        plan += begun.get("notes", ())
        return {"plan": plan, "action": action}, (*plan, NOT_DONE)

    waits = f"Within {timeout_s:g} s, demote the source"
    for line in (*begun.get("notes", ()), *physical_report.action(waits, action)):
        progress(line)
    words = (f"--token={begun['token']}", f"--timeout-s={timeout_s}")
    with _unless_refused(INTERRUPTED["switch"]):
        answer = _call(cluster, node, "complete", *words, timeout_s=math.inf)  # it may rebuild indexes
    return answer, list(physical_report.switched(answer))


def _require_databases(cluster: Cluster, state: Json) -> None:
    """Refuse if a node that streams cannot open one of the databases, or if one has unlogged tables."""
    may_lose = record.read(cluster).get("may_lose_unlogged", False)
    streaming = {node["name"] for node in state["nodes"] if node["state"] == "streaming"}
    for outcome in _on_all(cluster, "open", nodes=[node for node in cluster.nodes if node.name in streaming]):
        if isinstance(outcome, Failure):
            raise outcome
        if outcome.get("unlogged") and not may_lose:
            message = f"the switch would empty the unlogged tables {listed(outcome['unlogged'])}"
            hint = (
                "Nothing was changed. On the source, run ALTER TABLE name SET LOGGED. Or repeat"
                " `primacy migrate start --from SOURCE` with --ignore unlogged."
            )
            raise Failure("NotReady", message, hint)


def back(cluster: Cluster, yes: bool, timeout_s: float, loses_unlogged: bool) -> Outcome:  # noqa: ARG001  # the agent has its own timeout
    if not yes:
        plan = [
            "Would stop this cluster's primary, or cancel a switch that has begun.",
            "Clients would then wait until you promote the source, with the command that this one prints.",
            "Unlogged tables would be empty there. If one has rows, that needs --lose-unlogged-rows.",
        ]
        return {"plan": plan}, (*plan, NOT_DONE)

    with _unless_refused(INTERRUPTED["back"]):
        answer = _on_holder(cluster, "back", *(["--lose-unlogged-rows"] if loses_unlogged else []))
    lines = list(
        physical_report.action("This cluster accepts no writes. Promote the source", answer["action"])
    )
    if answer.get("reindex"):
        lines.append(
            "These indexes may be wrong on the source. Keep the clients away until you have run there:"
        )
        lines += (f"  {command}" for command in answer["reindex"])
    return answer, (*(lines or ["The clients are on the source."]), *answer.get("notes", ()))


def finish(cluster: Cluster, yes: bool) -> Outcome:
    described = record.read(cluster)
    if not record.is_finishing(cluster):
        _on_holder(cluster, "finish", *([] if yes else ["--dry-run"]))
    if not yes:
        plan = [
            "Would end the source's access, after which `back` is impossible.",
            "Would replace the replication passwords, and create the inventory's roles and databases.",
        ]
        return {"plan": plan}, (*plan, NOT_DONE)

    record.begin_finishing(cluster)
    _apply(cluster)
    _on_holder(cluster, "disconnect", *(f"--network={network}" for network in described["networks"]))
    record.remove(cluster)
    hosts = ", ".join(record.hosts(described))
    notes = [
        f"Shut the source down, and never promote it: {hosts}. It no longer receives any WAL.",
        "When it suits you, `primacy restart --pending` applies the settings that had to equal the source's.",
    ]
    return {"notes": notes}, ("The migration is finished.", *notes)


def abort(cluster: Cluster, yes: bool) -> Outcome:
    described = record.read(cluster)
    try:
        answer = _on_holder(cluster, "abort", *([] if yes else ["--dry-run"]))
    except Refused as refused:
        if refused.name != "NoMigration":
            raise
        # `start` has prepared the source, and not yet the nodes.
        answer = {"action": None, "slots_left": record.hosts(described)}
    if not yes:
        plan = ["Would drop the replication slot on the source, and keep this cluster from being promoted."]
        return {"plan": plan}, (*plan, NOT_DONE)

    notes = list(physical_report.after_abort(answer, described))
    return answer | {"notes": notes}, ("The migration is aborted.", *notes)


VERBS: dict[str, Callable[..., Outcome]] = {
    verb.__name__: verb for verb in (check, start, status, verify, switch, back, finish, abort)
}


def _apply(cluster: Cluster) -> None:
    try:
        play("site", cluster.inventory)
    finally:
        inventory.forget(cluster.inventory)


@contextlib.contextmanager
def _unless_refused(hint: str) -> Iterator[None]:
    """Give this hint to a failure after which it is unknown what the node has done."""
    try:
        yield
    except Refused:
        raise
    except Failure as failure:
        raise failure.with_hint(hint) from None


def _call(cluster: Cluster, node: Host, *words: str, stdin: str = "", timeout_s: float = CALL_S) -> Json:
    return answer_of(cluster.run(node, (*PROGRAM, *words), timeout_s, stdin), "the migration")


def _on_holder(cluster: Cluster, *words: str) -> Json:
    return _call(cluster, choose(cluster).node, *words)


def _on_all(
    cluster: Cluster, step: str, stdin: str = "", nodes: Sequence[Host] | None = None
) -> list[Json | Failure]:
    chosen = cluster.nodes if nodes is None else nodes
    outcomes = dict(cluster.on_each(chosen, lambda node: _call(cluster, node, step, stdin=stdin)))
    return [outcomes[node] for node in chosen]
