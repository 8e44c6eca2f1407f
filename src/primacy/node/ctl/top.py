"""`failoverctl top`: database load, its largest causes, and blocking chains, from this node's monitor."""

from __future__ import annotations

import contextlib
import math
import re
import sys
import time
from datetime import UTC, datetime
from typing import Any

import click
from rich.console import Group, RenderableType
from rich.table import Table
from rich.text import Text

from failover_agent.errors import NoMonitor
from primacy.node.ctl.output import json_option, print_json, report_errors, stdout_console
from primacy.node.monitor.client import MonitorClient

BY = ("wait", "statement", "user", "host", "database", "application")
UNITS_S = {"s": 1, "m": 60, "h": 3600, "d": 86400, "w": 604800}
REFRESH_S = 2.0
POINTS = 60
BRIEF_ROWS = 5  # of each ranking without --by, so that blocking chains fit on the screen
BARS = "▁▂▃▄▅▆▇█"
GAP = "·"
_DURATION = re.compile(
    r"(\d+(?:\.\d+)?) *"
    r"(s(?:ec(?:ond)?s?)?|m(?:in(?:ute)?s?)?|h(?:rs?|ours?)?|d(?:ays?)?|w(?:eeks?)?)(?![a-z]) *"
)


def parse_since(text: str) -> int:
    """Return Unix seconds for a time, or negative seconds for a duration. Raises click.BadParameter."""
    typed = text.lower().strip().removeprefix("-").removesuffix("ago")
    if typed and not _DURATION.sub("", typed):
        seconds = sum(float(number) * UNITS_S[unit[0]] for number, unit in _DURATION.findall(typed))
        if seconds >= 1:
            return -round(seconds)
    with contextlib.suppress(ValueError):
        day = f"{datetime.now(UTC):%F} " if re.match(r"\d\d?:", text) else ""
        moment = datetime.fromisoformat(day + re.sub(r"^(?=\d:)", "0", text).removesuffix("UTC").strip())
        at = int(moment.replace(tzinfo=moment.tzinfo or UTC).timestamp())
        at -= UNITS_S["d"] if day and at > time.time() else 0
        if 0 <= at < time.time():
            return at
    raise click.BadParameter(
        f"{text!r} is neither a duration (90s, 15m, 2h, 7d) nor a past time (14:30, 2026-03-01 14:30)",
        param_hint="--since",
    )


@click.command()
@click.option(
    "--since",
    default="5m",
    show_default=True,
    help="A duration such as 2h or 7d, or a time in UTC such as 14:30.",
)
@click.option("--by", type=click.Choice(BY), help="What to group by. Default: wait event, and statement.")
@click.option("--node", metavar="NAME", help="Default: whichever node was the primary at each time.")
@click.option("--once", is_flag=True, help="Print once, as when the output is not a terminal.")
@json_option
@report_errors
def top(since: str, by: str | None, node: str | None, once: bool, as_json: bool) -> None:
    """Show database load, what causes it, and which sessions block others. Ctrl-C ends the live view.

    Load is the average number of active sessions, sampled each second and kept for seven days. Statements are
    shown without their literals.
    """
    start, monitor, console = parse_since(since), MonitorClient(), stdout_console()
    ranked = by or ",".join(BY if as_json else BY[:2])

    def read() -> dict[str, Any]:
        return {
            "load": monitor.get("/load", since=start, node=node, by=by, points=POINTS),
            "top": monitor.get("/top", since=start, node=node, by=ranked),
            "locks": monitor.get("/locks", since=start, node=node),
        }

    seen = read()
    if as_json:
        print_json(seen)
        return
    if once or not sys.stdout.isatty():
        console.print(view(seen, by))
        return
    from rich.live import Live

    with (
        contextlib.suppress(KeyboardInterrupt),
        Live(view(seen, by), console=console, screen=True, auto_refresh=False) as live,
    ):
        while True:
            live.refresh()
            time.sleep(min(max(REFRESH_S, seen["load"]["step_s"] / 10), 30))
            try:
                seen = read()
                live.update(view(seen, by))
            except NoMonitor:
                live.update(Group(Text("the monitor does not answer; retrying", "red"), view(seen, by)))


def view(seen: dict[str, Any], by: str | None) -> Group:
    load, ranking = seen["load"], seen["top"]
    nodes = ", ".join(dict.fromkeys(filter(None, load["nodes"]))) or ranking["node"] or "the primary"
    period = f"{_time(ranking['since'])} to {_time(ranking['until'])} UTC"
    parts: list[RenderableType] = [Text(f"load on {nodes}, {period}", "bold")]
    is_copy = ranking["node"] not in (None, ranking.get("answered_by", ranking["node"]))
    if is_copy:
        parts.append(
            Text(
                f"the monitor of {ranking['node']} does not answer; showing only its time as primary",
                "yellow",
            )
        )
    if ranking["sampled_s"]:
        peak = max((value for value in load["total"] if value is not None), default=0)
        bars = "".join(_bar(value, max(peak, 1)) for value in load["total"])
        parts += [
            Text(f"mean {ranking['average']:.2f} active sessions, peak {peak:.2f}, {ranking['cpus']} vCPUs"),
            Text.assemble((bars, "cyan"), (f" {load['step_s']} s each, {GAP} gap", "dim")),
        ]
    elif not is_copy:
        parts.append(Text("no samples: PostgreSQL or the monitor was not running"))
    for dimension in (by,) if by else BY[:2]:
        if ranking[dimension]:
            parts += [Text(), _ranking(dimension, ranking[dimension][: None if by else BRIEF_ROWS])]
    return Group(*parts, Text(), *_locks(seen["locks"]))


def _ranking(by: str, rows: list[dict[str, Any]]) -> RenderableType:
    cells = [
        (f"{row['average']:.2f}", f"{row['share']:.0%}", row["waits"][0]["name"], row["name"] or "(none)")
        for row in rows
    ]
    if by == "wait":
        return _table(("sessions", "share", "wait event"), [(*row[:2], row[3]) for row in cells])
    return _table(("sessions", "share", "main wait event", by), cells)


def _locks(locks: dict[str, Any]) -> list[RenderableType]:
    if locks["at"] is None:
        return [
            Text(f"locks on {locks['node']} are unknown: PostgreSQL or its monitor does not answer", "yellow")
        ]
    if not locks["waiting"]:
        return [Text(f"no session on {locks['node']} waits for a lock")]
    rows = [
        (
            "  " * min(one["depth"], 8) + str(one["pid"]),
            "" if one["waiting_s"] is None else f"{one['waiting_s']:.0f} s",
            one["wait"] if one["blocked_by"] else one["state"],
            f"{one['user']}@{one['database']} {one['host']}",
            one["statement"],
        )
        for one in locks["sessions"]
    ]
    longest = f"{locks['longest_wait_s']:.0f} s"
    title = f"waiting for a lock on {locks['node']}: {locks['waiting']}, for up to {longest}"
    return [Text(title, "bold red"), _table(("pid", "waiting", "state", "client", "statement"), rows)]


def _table(head: tuple[str, ...], rows: list[Any]) -> Table:
    """Build a table whose last column is cut to fit. Users' text is neither markup nor escape sequences."""
    table = Table(box=None, pad_edge=False, expand=True)
    for name in head:
        side: Any = "right" if name in ("sessions", "share", "waiting") else "left"
        table.add_column(name, justify=side, no_wrap=True, ratio=1 if name == head[-1] else None)
    for row in rows:
        table.add_row(*(Text("".join(c if c.isprintable() else "?" for c in cell)) for cell in row))
    return table


def _bar(value: float | None, peak: float) -> str:
    return GAP if value is None else BARS[max(math.ceil(value / peak * len(BARS)) - 1, 0)]


def _time(at: float) -> str:
    return time.strftime("%F %T", time.gmtime(at))
