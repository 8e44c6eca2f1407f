"""Ends a command that fails or is interrupted: switches on again what it can, and names what is still off."""

from __future__ import annotations

import contextlib
import signal
import sys
import threading
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from datetime import datetime

from primacy.cli.cluster import pair, stopped
from primacy.cli.cluster.connection import Cluster
from primacy.cli.console.text import progress, utc
from primacy_base.common import errors
from primacy_base.common.cluster_status import ClusterStatus
from primacy_base.hosts import healthy

ENDINGS = (Exception, KeyboardInterrupt, SystemExit)
SIGNALS = (signal.SIGTERM, signal.SIGHUP)


@dataclass(frozen=True, slots=True)
class Safeguard:
    """A protection that is off, such as failover or the alarms."""

    name: str
    state: str  # while it is off, with the remedy if it has its own
    restore: Callable[[], object] | None = None  # raises the reason if it stays off


Find = Callable[[], Iterable[Safeguard]]


@contextlib.contextmanager
def guarded(find: Find, again: str = "") -> Iterator[None]:
    """Restore and report what `find` returns, if the block fails or gets Ctrl-C, SIGTERM or SIGHUP.

    The report is added to a Failure's hint, and printed otherwise. `again` says how to finish the work.
    """
    is_ending = threading.Event()
    with _exiting_on_signals(is_ending):
        try:
            yield
        except ENDINGS as ending:
            is_ending.set()
            lines = _restore(find, again)
            if isinstance(ending, errors.Failure):
                ending.hint = "\n".join(filter(None, [ending.hint, *lines]))
            else:
                _print(*lines)
            raise


def after_playbooks(*clusters: Cluster, replaced: str = "") -> Iterator[Safeguard]:
    """Yield what the clusters' status and EC2 show to be off. None is restored: it may be off for a reason.

    The instance of the host that is being `replaced` should stay stopped.
    """
    for cluster in clusters:
        try:
            status = pair.status_of(cluster)
            reason = healthy.NO_ANSWER
        except errors.Failure as failure:
            status = None
            reason = _reason(failure)

        if status:
            if status["paused"]:
                yield Safeguard(
                    f"failover of {cluster.name}", _pause(cluster, status.get("paused_since", ""))
                )
            yield from _in_status(cluster.name, status)
        else:
            yield Safeguard(f"failover of {cluster.name}", f"unknown ({reason}). See `primacy status`.")
        yield from _in_ec2(cluster, replaced)


def _in_ec2(cluster: Cluster, replaced: str) -> Iterator[Safeguard]:
    try:
        states = stopped.now(cluster)
    except errors.Failure as failure:
        state = f"unknown ({_reason(failure)}). See `primacy status`."
        yield Safeguard(f"the instances of {cluster.name}", state)
        return

    for name, state in states.items():
        if name != replaced:
            yield Safeguard(f"the instance {name} of {cluster.name}", state)


def _pause(cluster: Cluster, since: str) -> str:
    """Describe a pause. One that is older than the command may be deliberate, so it gets no remedy."""
    with contextlib.suppress(ValueError):  # the time is unknown
        if datetime.fromisoformat(since).timestamp() < cluster.opened_at:
            return f"paused since {since}, before this command began."
    return "paused. `primacy resume` ends the pause."


def _in_status(cluster: str, status: ClusterStatus) -> Iterator[Safeguard]:
    problems = ", ".join(healthy.problems(status, None, routed=False))
    if problems:
        yield Safeguard(f"the redundancy of {cluster}", f"{problems}. See `primacy status`.")

    for member in status["members"]:
        if member.get("drained") and not member.get("replica"):  # the autoscaler drains those
            name = member["name"]
            remedy = f"Once it is fit to serve, run `primacy undrain --node {name}`."
            yield Safeguard(f"the standby {name} of {cluster}", f"drained. {remedy}")

    held_until = (status.get("replicas") or {}).get("held_until")
    if held_until:
        state = f"no replica is stopped until a playbook completes, or until {utc(held_until)}."
        yield Safeguard(f"the autoscaling of {cluster}", state)


def _restore(find: Find, again: str) -> list[str]:
    """Restore each safeguard, whatever becomes of the others. Returns the lines of the report."""
    try:
        found = list(find())
    except ENDINGS as error:  # it must not hide the command's own failure
        return [f"Could not check what is still off ({_reason(error)}). See `primacy status`."]

    off = {one.name: one.state for one in found}
    steps = {one.name: one.restore for one in found if one.restore}
    if steps:  # SIGKILL may follow
        _print(f"Restoring {', '.join(steps)}. Ctrl-C skips this.")
    with contextlib.suppress(KeyboardInterrupt):
        for name, restore in steps.items():
            try:
                restore()
            except Exception as error:
                off[name] = _reason(error)
            else:
                del off[name]

    restored = [name for name in steps if name not in off]
    lines = [f"On again: {', '.join(restored)}."] if restored else []
    lines += [f"Still off: {name}: {state}" for name, state in off.items()]
    return [*lines, again] if lines and again else lines


def _reason(error: BaseException) -> str:
    text = error.message if isinstance(error, errors.Failure) else str(error)
    return " ".join(text.split()) or type(error).__name__


def _print(*lines: str) -> None:
    with contextlib.suppress(OSError):  # the terminal may have been closed
        for line in lines:
            progress(line)


@contextlib.contextmanager
def _exiting_on_signals(is_ending: threading.Event) -> Iterator[None]:
    """Turn the first signal into SystemExit. A closing terminal and `timeout` each send theirs twice."""

    def on_signal(number: int, _frame: object) -> None:
        if not is_ending.is_set():
            is_ending.set()
            sys.exit(128 + number)

    is_main_thread = threading.current_thread() is threading.main_thread()
    caught = [one for one in SIGNALS if is_main_thread and signal.getsignal(one) != signal.SIG_IGN]
    before = {number: signal.signal(number, on_signal) for number in caught}
    try:
        yield
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)
