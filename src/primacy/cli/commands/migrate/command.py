"""The command line of `primacy migrate`."""

from __future__ import annotations

import contextlib
import functools
import json
import sys
import time
from collections.abc import Callable, Iterable, Sequence
from typing import Any

import click

from primacy.cli.cluster.connection import Cluster
from primacy.cli.cluster.remote import Json
from primacy.cli.commands.migrate import generations, physical, preview, report, source, steps
from primacy.cli.commands.migrate.remote import LATER, with_problem
from primacy.cli.console import arguments, consent
from primacy.cli.console.errors import Failure
from primacy.cli.console.text import printable

Outcome = tuple[Json, Iterable[str]]  # for --json, and for people
Body = Callable[..., Outcome]

INTERRUPTED = {
    "check": "Nothing was changed.",
    "start": "The cluster continues any migration that `primacy migrate status` shows. Or repeat this.",
    **dict.fromkeys(("finish", "abort"), "The cluster continues its part. Repeat this command for the rest."),
}
with_yes = consent.previews_without_yes("Do it. Without this, only show what would be done.")
with_timeout = click.option(
    "--timeout",
    "timeout_s",
    type=arguments.seconds(0.1, 3600),
    default=10.0,
    show_default=True,
    metavar="SECONDS",
    help="Give up, and admit the clients again, if the last commit has not arrived by then. A physical"
    " switch waits 300 s by default, for you to demote the source.",
)
with_physical = click.option(
    "--physical",
    "is_physical",
    is_flag=True,
    help="Move a whole cluster in by physical replication. After `start`, this is implied.",
)
without_source = click.option(
    "--source-is-gone", is_flag=True, help="The source is lost for good: clean up only the target."
)
DESCRIPTION = (
    click.option("--from", "address", metavar="URI", help="The source, as a URI or a connection string."),
    click.option(
        "--to-version",
        "version",
        type=click.IntRange(13, 99),
        metavar="MAJOR",
        help="Instead of --from: move to a new generation of nodes with this PostgreSQL version.",
    ),
    click.option("--database", "databases", multiple=True, metavar="NAME", help="Move only these databases."),
    click.option("--no-reverse", is_flag=True, help="Do not replicate back to the source after the switch."),
    click.option("--freeze-schema", is_flag=True, help="Refuse DDL on both sides, with an event trigger."),
    click.option("--ignore", multiple=True, metavar="CHECK", help="Treat this check's errors as warnings."),
)


@click.group()
def migrate() -> None:
    """Move databases in from another PostgreSQL, or to a new generation of nodes, while clients write.

    Run check, start, verify, switch and finish, in this order. The cluster does the work, and continues if
    this command is interrupted. With --physical, list all servers of the source in --from.
    """


def subcommand(body: Body) -> click.Command:
    """Register `body`, with --json and the same handling of failures as all others."""

    @functools.wraps(body)
    def run(cluster: Cluster, /, as_json: bool, is_physical: bool, **params: Any) -> None:
        try:
            try:
                if physical.is_meant(body.__name__, cluster, is_physical):
                    answer, lines = physical.run(body.__name__, cluster, params)
                else:
                    answer, lines = body(cluster, **params)
            except KeyboardInterrupt:
                raise Failure("Canceled", "interrupted", INTERRUPTED.get(body.__name__, LATER)) from None
        except Failure as failure:
            answer = {"ok": False, **failure.fields(), **failure.answer, "remedy": failure.hint}
            details = (
                *preview.lines(answer.get("inventory", {})),
                *report.findings(answer.get("findings", ())),
            )
            _print(answer, (*details, *report.differences(answer.get("differences", ()))), as_json)
            failure.is_answered = True
            raise

        _print(answer, lines, as_json)
        sys.exit(0 if answer.get("ok", True) else 1)

    with_json = click.option("--json", "as_json", is_flag=True, help="Print the answer as JSON.")
    return migrate.command()(with_physical(with_json(click.pass_obj(run))))


def with_description(body: Body) -> Body:
    return functools.reduce(lambda inner, option: option(inner), reversed(DESCRIPTION), body)


@subcommand
@with_description
def check(cluster: Cluster, **params: Any) -> Outcome:
    """Rehearse the copy, and name all that `start` would refuse, with its remedy. Changes nothing."""
    return _rehearse(cluster, params)


def _rehearse(cluster: Cluster, params: dict[str, Any]) -> Outcome:
    if not (options := _options(**params)):
        raise click.UsageError("Give --from or --to-version.")
    answer = steps.check(cluster, options, params["version"])
    return answer, (*report.findings(answer["findings"]), f"Can be moved: {', '.join(answer['databases'])}")


@subcommand
@with_description
@click.option("--dry-run", is_flag=True, help="Only do what `check` does.")
@consent.needless_yes_option
def start(cluster: Cluster, dry_run: bool, **params: Any) -> Outcome:
    """Check, and begin to copy. Without options, copy again what a lost slot or a difference requires."""
    if dry_run:
        return _rehearse(cluster, params)
    answer = steps.start(cluster, _options(**params), params["version"])
    notes = answer.get("notes") or [f"The cluster is copying {', '.join(answer['databases'])}."]
    return answer, (*report.findings(answer["findings"]), *notes, "See `primacy migrate status --wait`.")


@subcommand
@click.option("--wait", is_flag=True, help="Return when the copy is complete, or a problem persists.")
@click.option("--watch", is_flag=True, help="Refresh until Ctrl-C. With --json, print one object per line.")
def status(cluster: Cluster, wait: bool, watch: bool) -> Outcome:
    """Show the progress per table, the rate, the lag and the time left. A problem makes it exit with 1."""
    if wait and watch:
        raise click.UsageError("Choose --wait or --watch.")
    as_json = click.get_current_context().params["as_json"]
    with steps.target_of(cluster) as target:
        if watch:
            with contextlib.suppress(KeyboardInterrupt):
                while True:
                    state = with_problem(target.call_with_retry("status"))
                    if not as_json:
                        click.clear()
                    _print(state, report.status(state), as_json)
                    time.sleep(steps.POLL_S)
            sys.exit(0)
        state = with_problem(steps.wait(target) if wait else target.call_with_retry("status"))
    return state, report.status(state)


@subcommand
@click.option(
    "--accept-definitions",
    is_flag=True,
    help="From now on, count the definitions that differ now as equal. Rows are still compared.",
)
def verify(cluster: Cluster, accept_definitions: bool) -> Outcome:
    """Compare all rows, the schemas and the roles, while clients write.

    A physical migration needs this only if `check` says so. It then checks the order of the indexes on text.
    """
    with steps.target_of(cluster) as target:
        flags = ["--waive"] if accept_definitions else []
        return target.request("verify", *flags), ["The two sides are equal."]


@subcommand
@with_yes
@with_timeout
def switch(cluster: Cluster, yes: bool, timeout_s: float) -> Outcome:
    """Stop the source's clients, wait for their last commit, and admit them here. Needs a recent `verify`."""
    return _move_clients(cluster, "switch", "target", yes, timeout_s)


@subcommand
@with_yes
@with_timeout
@consent.lose_unlogged_option
def back(cluster: Cluster, yes: bool, timeout_s: float, loses_unlogged: bool) -> Outcome:  # noqa: ARG001  # they are copied
    """Return the clients to the source, with everything that they have written since the switch.

    Only a physical migration leaves the rows of unlogged tables behind, and needs consent for that.
    """
    return _move_clients(cluster, "back", "source", yes, timeout_s)


@subcommand
@with_yes
@without_source
@click.option("--remove-old", is_flag=True, help="Terminate the instances of retired generations.")
@click.option("--no-verify", is_flag=True, help="Do not check for rows that only the source has.")
def finish(cluster: Cluster, yes: bool, source_is_gone: bool, remove_old: bool, no_verify: bool) -> Outcome:
    """Compare once more, and end the migration on the target. After this, `back` is impossible."""
    if remove_old and not generations.has_next(cluster):
        generations.remove_old(cluster, yes)
        return {}, ()
    answer = steps.end(cluster, "finish", yes, source_is_gone, no_verify)
    if remove_old and yes:
        generations.remove_old(cluster, yes)
    elif remove_old:
        answer["plan"].append("Would terminate the old instances, and keep their data volumes.")
    return answer, _plan_or_result(answer, "The migration is finished.")


@subcommand
@with_yes
@without_source
@click.option("--no-verify", is_flag=True, help="Drop the copies, even with rows that the source lacks.")
@click.option("--keep-copy", is_flag=True, help="Keep the copies and their roles, closed to clients.")
def abort(cluster: Cluster, yes: bool, source_is_gone: bool, no_verify: bool, keep_copy: bool) -> Outcome:
    """End the migration on the source, and remove what it created. A copy with rows of its own is kept."""
    if no_verify and keep_copy:
        raise click.UsageError("Choose --no-verify, which drops the copies, or --keep-copy.")
    answer = steps.end(cluster, "abort", yes, source_is_gone, no_verify, keep_copy)
    return answer, _plan_or_result(answer, "The migration is aborted.")


def _options(
    address: str | None,
    version: int | None,
    databases: Sequence[str],
    no_reverse: bool,
    freeze_schema: bool,
    ignore: Sequence[str],
) -> Json:
    """Return what the node reads on standard input; nothing if no option is given."""
    if address is None and version is None:
        if databases or no_reverse or freeze_schema or ignore:
            raise click.UsageError("These options need --from or --to-version.")
        return {}
    if version and (address is not None or databases):
        raise click.UsageError("--to-version moves all of this cluster: omit --from and --database.")
    origin = {"source": "", "generation": True} if address is None else source.resolve(address)
    chosen = {"databases": list(databases), "ignore": list(ignore)}
    return {**origin, **chosen, "reverse": not no_reverse, "freeze_schema": freeze_schema}


def _move_clients(cluster: Cluster, verb: str, to: str, yes: bool, timeout_s: float) -> Outcome:
    with steps.target_of(cluster) as target:
        if yes:
            answer = steps.move_clients(cluster, target, verb, timeout_s)
        else:
            answer = {"plan": list(report.switching(steps.under_way(target), to, timeout_s))}
    pause = "" if answer.get("pause_s") is None else f" They were stopped for {answer['pause_s']:.2f} s."
    lines = _plan_or_result(answer, f"The clients are on the {to}.{pause}")
    return answer, dict.fromkeys(lines)  # a note says the same if they were there already


def _plan_or_result(answer: Json, done: str) -> list[str]:
    if "plan" in answer:
        return [*answer["plan"], "Nothing was changed. Add --yes to do it."]
    return [done, *answer.get("notes", ())]


def _print(answer: Json, lines: Iterable[str], as_json: bool) -> None:
    answer = {"ok": True} | answer
    if not answer["ok"]:
        answer = answer | {"hint": answer["remedy"]}  # as in its findings
    if as_json:
        lines = [json.dumps(answer)]
    for line in lines:
        click.echo(printable(line))
