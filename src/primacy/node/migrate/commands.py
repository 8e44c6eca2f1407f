"""The commands of a migration. They read, or leave a request for the service; none does lasting work."""

from __future__ import annotations

import contextlib
import json
import time
from collections.abc import Iterator
from typing import Any

from primacy.node.migrate import check as checks
from primacy.node.migrate import progress
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.replication import NAME
from primacy.node.migrate.server import Server, standbys_have_all
from primacy.node.migrate.service import RESULT_FILE, STATUS_FILE, WATCH_S
from primacy.node.migrate.state import Database, Migration, Options, Store
from primacy.node.migrate.work import Node, Work
from primacy_base.common.units import quantity
from primacy_base.common.wait import poll

Json = dict[str, Any]
TIMEOUT_S = 10.0
FOLLOW_S = 2.0
AGAIN_S = 20.0
NOT_RUNNING = "waiting for the service; if this lasts, read `journalctl -u failover-migration` on the primary"


@contextlib.contextmanager
def _primary(node: Node) -> Iterator[Server]:
    with contextlib.closing(node.target()) as target:
        if not Store(target).is_primary():
            raise MigrationFailed("NotPrimary", "this node is not the primary", "Run the command again.")
        yield target


def check(node: Node, options: Options) -> Json:
    """Check the source that standard input describes. Changes nothing. Raises MigrationFailed."""
    names, findings = checks.check(node, options)
    answer: Json = {"databases": names, "findings": [finding.fields() for finding in findings]}

    errors = [finding for finding in findings if finding.severity == "error"]
    if errors:
        message = f"the check found {quantity(len(errors), 'error')}"
        failed = MigrationFailed("CheckFailed", message, "Follow their hints.")
        failed.answer = answer
        raise failed
    return answer


def start(node: Node, options: Options) -> Json:
    """Check, and begin a migration. If one is under way, copy again what it needs."""
    with _primary(node) as target:
        running = Store(target).load()
        if running is not None:
            return _again(node, target, running, options)
        if not options.source:
            raise MigrationFailed("NoMigration", "no migration is under way", "Name a source.")

        answer = check(node, options)
        _begin(target, options, answer["databases"])
        return answer


def _begin(target: Server, options: Options, names: list[str]) -> None:
    """Store the migration, which the service then finds."""
    system_identifier = target.identity("postgres").partition("/")[0]
    databases = [Database(name, f"{NAME}_{system_identifier}_{number}") for number, name in enumerate(names)]
    Store(target).create(Migration(options, databases, time.time(), is_undoable=True))
    standbys_have_all(target.session(), TIMEOUT_S)  # or a failover could orphan the source's slots


def _again(node: Node, target: Server, running: Migration, options: Options) -> Json:
    if options.source and options != running.options:
        hint = "Run `primacy migrate start` without options to go on with it, or `abort` it first."
        raise MigrationFailed("Busy", "a migration with other options is under way", hint)

    request_id = Store(target).submit({"verb": "again"})
    for _ in poll(AGAIN_S):
        answer = follow(node, request_id)
        if answer["done"] and not answer["result"]["ok"]:
            raise MigrationFailed.of_record(answer["result"])
        if answer["done"]:
            return {"findings": [], **answer["result"]}
    return {"findings": [], "id": request_id, "notes": ["The request waits for the current step to end."]}


def status(node: Node) -> Json:
    """Show the progress."""
    with _primary(node) as target:
        state = Store(target).load()
        if state is None:
            return {"phase": "none"}
        with contextlib.closing(Work(node, target, state)) as work:
            return progress.status(work) | {"is_backed_up": not node.recorder.why_not_backed_up()}


def request(
    node: Node,
    verb: str,
    timeout_s: float = TIMEOUT_S,
    source_is_gone: bool = False,
    waive: bool = False,
    keep_copy: bool = False,
) -> Json:
    """Leave a request for the service."""
    how = {"timeout_s": timeout_s, "source_is_gone": source_is_gone, "waive": waive, "keep_copy": keep_copy}
    with _primary(node) as target:
        if Store(target).load() is None:
            raise MigrationFailed("NoMigration", "no migration is under way", "Run `primacy migrate start`.")
        return {"id": Store(target).submit({"verb": verb, **how})}


def follow(node: Node, request_id: str) -> Json:
    """Wait briefly for the result of a request."""
    with _primary(node) as target:
        store = Store(target)
        for _ in poll(FOLLOW_S, 0.05):
            waiting, result = store.request_and_result()
            if _has_id(result, request_id) or not _has_id(waiting, request_id):
                break
        else:
            return {"done": False, "step": _current_step(node, store)}

        if store.load() is None:  # the row is gone with the migration
            path = node.run_dir / RESULT_FILE
            result = json.loads(path.read_text()) if path.exists() else {"ok": True, "id": request_id}

    if not _has_id(result, request_id):
        hint = "See `primacy migrate status`, and run the command again if necessary."
        lost = MigrationFailed("RequestLost", "a failover or another command has ended the request", hint)
        result = {"ok": False, **lost.problem()}
    return {"done": True, "step": "", "result": result}


def _has_id(message: Json | None, request_id: str) -> bool:
    return message is not None and message.get("id") == request_id


def _current_step(node: Node, store: Store) -> str:
    state = store.load()
    if _is_down(node):
        return NOT_RUNNING
    return state.step if state else ""


def _is_down(node: Node) -> bool:
    try:
        return time.time() - (node.run_dir / STATUS_FILE).stat().st_mtime > 5 * WATCH_S
    except OSError:
        return True
