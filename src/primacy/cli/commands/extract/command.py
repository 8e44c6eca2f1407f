"""`primacy extract`: checks the options, has a node plan the restore, and runs it on a temporary instance."""

from __future__ import annotations

import json
import re
import shlex
import threading
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import click

from primacy.cli.cluster.choose import choose, status_on
from primacy.cli.cluster.connection import Cluster, Host, Result, close_channel
from primacy.cli.cluster.remote import Json, answer_of
from primacy.cli.cluster.terminal import SUPERVISOR
from primacy.cli.commands.extract import diverged, download, report
from primacy.cli.commands.extract.instance import PROGRAM, Instance, generation_of, launched
from primacy.cli.console import consent
from primacy.cli.console.errors import Canceled, Failure, Interrupted
from primacy.cli.console.text import note, progress
from primacy.cli.playbook.screen import Screen
from primacy.node.backup.extract import names
from primacy.node.backup.extract.files import ARCHIVE, DEPENDENTS, SCRIPT
from primacy.node.backup.restore import times
from primacy.node.backup.restore.plan import COPIED_BYTES_PER_S
from primacy_base.common import units
from primacy_base.common.cluster_status import pair_state

SINCE = "2h"
NICENESS = {
    "plan": 0,
    "plan-diverged": 0,
    "list": 5,
}  # with much more, a saturated primary would never finish
ID = re.compile(r"(?:(\d+):)?([0-9A-F]{1,8}/[0-9A-F]{1,8})", re.IGNORECASE | re.ASCII)
EXTRACT = re.compile(r" extract --to [^ `]+(?=`)")
LIST = "`primacy extract --list` shows the recent drops, with their IDs."


@dataclass(frozen=True, slots=True)
class Options:
    since: str
    is_json: bool
    to: str
    before: str
    timeline: int | None
    database: str
    tables: Sequence[str]
    schemas: Sequence[str]
    output: str
    columns: Sequence[str] = ()
    as_schema: str | None = None
    replaces: bool = False
    skips_rehearsal: bool = False
    dry_run: bool = False
    diverged_id: str = ""
    generation: int | None = None


@click.command(short_help="Get a table or a database back from the backups.")
@click.option("--list", "lists", is_flag=True, help="List the commits that dropped or truncated something.")
@click.option(
    "--since", default="", metavar="TIME", help=f"With --list: such as 3d or 9:00. Default: {SINCE}."
)
@click.option("--json", "is_json", is_flag=True, help="With --list: print JSON.")
@click.option("--to", default="", metavar="TIME", help="Target time, such as 16:40 or '2 hours ago', in UTC.")
@click.option(
    "--before", default="", metavar="ID", help="Instead of --to: just before this commit of --list."
)
@click.option(
    "--diverged",
    "diverged_id",
    default="",
    metavar="ID",
    help="Instead of --to: a former primary's last state. `primacy history` shows the ID.",
)
@click.option("--timeline", type=click.IntRange(1), metavar="N", help="One that the cluster has left.")
@click.option(
    "--generation",
    type=click.IntRange(1),
    metavar="N",
    help="Of a blue/green upgrade. Default: the one that had the clients.",
)
@click.option("-d", "--database", "--dbname", default="", metavar="NAME", help="Its name at the target time.")
@click.option("-t", "--table", "tables", multiple=True, metavar="NAME", help="Only this table. Repeatable.")
@click.option(
    "-n", "--schema", "schemas", multiple=True, metavar="NAME", help="Only this schema. Repeatable."
)
@click.option(
    "--column",
    "columns",
    multiple=True,
    metavar="TABLE.NAME",
    help="Undo the drop of this column. Repeatable.",
)
@click.option(
    "--as-schema", metavar="NAME", help="Put the old rows beside the live ones, in this new schema."
)
@click.option("--replace", "replaces", is_flag=True, help="Let the script drop the live objects first.")
@click.option("--no-rehearsal", "skips_rehearsal", is_flag=True, help="Save the time of trying the load.")
@click.option("-o", "--output", default="", metavar="FILE", help="A new file. Default: DATABASE-TIME.dump.")
@consent.dry_run_option
@consent.needless_yes_option
@click.pass_obj
def extract(cluster: Cluster, /, lists: bool, **arguments: Any) -> None:
    """Write a pg_dump archive of a database, or of some of its tables, as it was at an earlier time.

    The backups are restored on a temporary instance, which rehearses the undo and is then terminated. The
    cluster's data is not changed until you run the printed command. After a DROP or TRUNCATE, begin with
    --list.
    """
    options = Options(**arguments)
    if lists:
        _list(cluster, options)
        return
    try:
        _extract(cluster, options)
    except KeyboardInterrupt:
        raise Canceled("the extraction was interrupted", "Repeat the command to start over.") from None


def _list(cluster: Cluster, options: Options) -> None:
    if options.to or options.before or options.diverged_id or options.output or options.schemas:
        hint = "Narrow the list with --since, --database and --table."
        raise Failure("BadArgument", "--list takes no --to, --before, --diverged, --schema or --output", hint)
    if options.generation:
        hint = "It reads the generation that the command addresses. For another, use --to."
        raise Failure("BadArgument", "--list takes no --generation", hint)
    if options.columns or options.as_schema is not None or options.replaces or options.skips_rehearsal:
        message = "--list takes no --column, --as-schema, --replace or --no-rehearsal"
        raise Failure("BadArgument", message, "Omit them.")
    request = {"since_us": _time_us("--since", options.since or SINCE), "timeline": options.timeline or 0}
    listing = _ask(cluster, choose(cluster).node, "list", request)

    shown = [drop for drop in listing["drops"] if _is_wanted(drop, options)]
    if hidden := len(listing["drops"]) - len(shown):
        note(f"commits that are left out because of --database or --table: {hidden}")
    listing["drops"] = shown

    if options.is_json:
        click.echo(json.dumps(listing, indent=2))
    else:
        report.drops(listing)


def _is_wanted(drop: Json, options: Options) -> bool:
    def plain(name: str) -> str:
        return name.replace('"', "").strip("*").lower()

    if options.database and plain(drop["database"]) not in ("", plain(options.database)):
        return False
    if any(one["kind"] in ("database", "files") for one in drop["objects"]):  # it may be any table
        return True
    lost = [plain(one["name"]) for one in drop["objects"]]
    return any(plain(table) in name for table in options.tables or [""] for name in lost)


def _extract(cluster: Cluster, options: Options) -> None:
    target = _target(options)
    _check(options)
    download.require_new(_output(options, times.from_seconds(time.time())))  # before the slow steps

    tables = [*options.tables, *(names.split_column(column)[0] for column in options.columns)]
    typed = {"database": options.database, "tables": tables, "schemas": options.schemas}
    node, plan = _node_and_plan(cluster, target, typed, options)
    archive = _output(options, plan["time_us"])
    stem = archive.name.removesuffix(".dump")
    paths = {ARCHIVE: archive} | {name: archive.with_name(f"{stem}.{name}") for name in (SCRIPT, DEPENDENTS)}
    download.require_new(paths[ARCHIVE])
    download.require_new(paths[DEPENDENTS])

    until = times.show(plan["time_us"], " ", " UTC")
    age = units.duration(time.time() - plan["time_us"] / times.US)
    generation = generation_of(cluster, plan)
    whose = cluster.name if generation == node.generation else f"generation {generation} of {cluster.name}"
    progress(f"Extracting from {options.database} of {whose} as of {until}, {age} ago.")
    estimate = f"At {COPIED_BYTES_PER_S / 1e6:g} MB/s, the restore takes {units.duration(plan['takes_s'])}"
    progress(f"{estimate}, plus the instance's setup, the dump, the rehearsal and the download.")
    report.doubts(plan["doubts"])
    if not (options.as_schema or options.replaces or options.columns):
        report.existing(plan["existing"])
    if options.dry_run:
        progress(consent.NOTHING_CHANGED)
        return

    request = {
        **typed,
        "tables": options.tables,
        "columns": options.columns,
        "as_schema": options.as_schema or "",
        "replaces": options.replaces,
        "rehearses": not options.skips_rehearsal,
        "stanza": plan["stanza"],
        "target": plan["target"],
    }
    with launched(cluster, plan, node) as instance:
        if options.diverged_id:
            request["diverged"] = diverged.copy(cluster, node, plan, instance)
            request["fork_target"] = plan["fork_target"]
        dumped, written = _dump_and_download(instance, request, paths)
    report.extracted(request, dumped, until, written, node.postgres_port, _is_standby_cluster(cluster, node))


def _node_and_plan(cluster: Cluster, target: Json, typed: Json, options: Options) -> tuple[Host, Json]:
    """Return the node that has planned the restore, and its plan."""
    if "diverged" not in target:
        node = choose(cluster).node
        return node, _plan(cluster, node, {"target": target, "names": typed}, options)

    node, directory = diverged.find(cluster, target["diverged"])
    plan = _ask(cluster, node, "plan-diverged", {"directory": directory, "names": typed}, user="root")
    if not plan["fork_target"]:
        note("no backup leads to the fork itself, so only the last state is restored")
    return node, plan


def _is_standby_cluster(cluster: Cluster, node: Host) -> bool:
    """True if the files must be loaded in the partner."""
    try:
        return pair_state(status_on(cluster, node)) == "standby"
    except Failure:
        return False


def _plan(cluster: Cluster, node: Host, request: Json, options: Options) -> Json:
    """Have the node plan. A refusal that names another `extract` gets this one's selection."""
    try:
        return _ask(cluster, node, "plan", request | {"generation": options.generation or 0})
    except Failure as failure:
        values = {
            "--database": [options.database],
            "--table": options.tables,
            "--schema": options.schemas,
            "--column": options.columns,
            "--as-schema": [options.as_schema or ""],
            "--output": [options.output],
        }
        words = [word for name, given in values.items() for one in given if one for word in (name, one)]
        words += ["--replace"] * options.replaces + ["--no-rehearsal"] * options.skips_rehearsal
        words += ["--dry-run"] * options.dry_run
        failure.hint = EXTRACT.sub(lambda found: f"{found[0]} {shlex.join(words)}", failure.hint)
        raise


def _dump_and_download(
    instance: Instance, request: Json, paths: Mapping[str, Path]
) -> tuple[Json, dict[str, Path]]:
    """Return the dump's description, and where each of its files was written."""
    screen = Screen()
    try:
        screen.phase("Restore and dump")
        dumped = instance.dump(request, screen)

        screen.phase(f"Download {units.size(sum(file['bytes'] for file in dumped['files'].values()))}")
        # A scheduled job may have left the script of its last run, which could then be loaded by mistake.
        download.move_aside(paths[SCRIPT], screen)
        written = {}
        for name, expected in dumped["files"].items():
            written[name] = download.download(partial(instance.read, name), expected, paths[name], screen)
    finally:
        screen.erase_status()
    return dumped, written


def _check(options: Options) -> None:
    if options.since or options.is_json:
        raise Failure("BadArgument", "--since and --json apply only to --list", "Omit them.")
    if not options.database.strip():
        raise Failure("BadArgument", "--database is missing", "Name the database, such as --database app.")
    if not all(name.strip() for name in (*options.tables, *options.schemas)):
        raise Failure("BadArgument", "a --table or --schema is empty", "Omit it to get the whole database.")
    if options.output == "-":
        raise Failure("BadArgument", "the archive cannot go to standard output", "Name a file with --output.")
    for column in options.columns:
        names.split_column(column)
    _check_undo(options)


def _check_undo(options: Options) -> None:
    schema = options.as_schema
    if schema is not None and (not schema.strip() or schema.startswith("pg_") or schema == "public"):
        message = f"--as-schema {schema!r} is not a name for a new schema"
        raise Failure("BadArgument", message, "Write --as-schema recovered.")
    if schema and options.replaces:
        raise Failure("BadArgument", "--as-schema and --replace cannot be combined", "Omit one of them.")
    if (schema or options.replaces) and (options.columns or not (options.tables or options.schemas)):
        message = "--as-schema and --replace apply only to whole tables"
        raise Failure("BadArgument", message, "Name them with --table or --schema, and omit --column.")


def _target(options: Options) -> Json:
    """Return the target as `targets.parse` reads it, or the ID of --diverged."""
    if options.diverged_id:
        if options.to or options.before or options.timeline or options.generation:
            raise Failure(
                "BadArgument", "--diverged takes no --to, --before, --timeline or --generation", "Omit them."
            )
        return {"diverged": diverged.parse(options.diverged_id)}
    if bool(options.to) == bool(options.before):
        raise Failure("BadArgument", "exactly one of --to TIME and --before ID is needed", LIST)
    if options.to.strip().lower() in ("now", "latest"):
        return {"time": "latest", "timeline": options.timeline}
    if options.to:
        return {"time": times.show(_time_us("--to", options.to)), "timeline": options.timeline}

    match = ID.fullmatch(options.before.strip())
    if not match:
        message = f"--before {options.before!r} is not an ID such as 1:0/3000060"
        raise Failure("BadArgument", message, f"For a time, use --to. {LIST}")
    return {"lsn": match[2], "timeline": options.timeline or match[1]}


def _time_us(option: str, typed: str) -> int:
    now_us = times.from_seconds(time.time())
    text = typed.strip()
    if re.fullmatch(r"\d+ ?(?![ap]m)[a-z]+", text, re.IGNORECASE):
        text += " ago"
    elif option == "--since" and re.fullmatch(r"today|yesterday|\d{4}-\d\d-\d\d", text, re.IGNORECASE):
        text += " 0:00"

    hint = (
        "Write a time such as 16:40, 'yesterday 4pm Europe/Berlin', '2026-12-24 16:40:05+01' or '10 min ago'."
    )
    try:
        time_us = times.parse_past(text, now_us)
    except ValueError as error:
        hint = "For an ID, use --before." if ID.fullmatch(text) else hint
        raise Failure("BadArgument", f"{option} {typed!r}: {error}", hint) from None
    if time_us > now_us:
        message = f"{option} {typed!r} is in the future: it is {times.show(now_us - now_us % times.US)} now"
        raise Failure("BadArgument", message, f"A time without a zone is in UTC. {hint}")

    if warning := times.season_warning(text, time_us):
        progress(f"WARNING: {warning}")
    return time_us


def _output(options: Options, time_us: int) -> Path:
    path = Path(options.output).expanduser()
    if not (path.is_dir() or options.output.endswith("/")):
        return path
    stamp = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(time_us // times.US))
    name = re.sub(r"\W+", "_", options.database)
    return path / f"{name}-{stamp}.dump"


def _ask(cluster: Cluster, node: Host, step: str, request: Json, user: str = "postgres") -> Json:
    """Run a search of the archive, which ends with the connection, and show its progress. Raises Failure."""
    progress(f"Searching the WAL archive from {node.name}")
    supervised = ("python3", "-Ic", SUPERVISOR, "plain", "nice", "-n", str(NICENESS[step]))
    argv = (*supervised, "runuser", "-u", user, "--", "env", "--chdir=/", *PROGRAM)
    channel = cluster.link(node).start([*argv, step, json.dumps(request)])
    errors: list[str] = []

    def show_progress() -> None:
        for raw in channel.makefile_stderr("rb"):
            errors.append(bytes(raw).decode(errors="replace").rstrip())
            progress(errors[-1])

    reader = threading.Thread(target=show_progress, daemon=True)
    reader.start()
    try:
        output = channel.makefile().read()
        status = channel.recv_exit_status()
        reader.join()
    finally:
        close_channel(channel)

    if status < 0:
        raise Interrupted(node.name, "the connection was lost", "Repeat the command.")
    return answer_of(Result(node.name, status, output, "\n".join(errors)), "the search of the archive")
