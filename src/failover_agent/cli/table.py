"""The cluster's status as people read it."""

from __future__ import annotations

from typing import Any

from rich.console import Console
from rich.markup import escape
from rich.table import Table

_GOOD = frozenset({"running", "streaming", "delayed"})
EGRESS = {"nat-gateway": "a NAT gateway", "endpoints": "interface endpoints"}  # what AWS keeps alive itself


def show(cluster: dict[str, Any], console: Console) -> None:
    holder = cluster.get("holder") or "nobody"
    console.print(
        f"cluster [bold]{cluster['cluster']}[/], mode {cluster['mode']}, epoch {cluster['epoch']},"
        f" lease held by [bold]{holder}[/]{_written_by(cluster.get('lease'))}"
    )
    if cluster.get("paused"):
        console.print(f"[yellow]failover is paused since {cluster.get('paused_since')}[/]")
    if (order := cluster.get("restore")) and order["step"] not in ("done", "refused", "given up", "handed"):
        state = "has failed" if order["step"] == "failed" else "is under way"
        console.print(f"[yellow]a restore to {order['until']} {state}; clients are shut out[/]")
    if cluster.get("sync"):
        console.print(sync_line(cluster))
    console.print(_members(cluster["members"]))
    console.print(_endpoints(cluster["endpoints"]))
    if zones := cluster.get("way_out", {}).get("zones"):
        console.print(_egresses(zones))
    elif kind := EGRESS.get(cluster.get("way_out", {}).get("kind", "")):
        console.print(f"way out: {kind}; no agent repairs it")
    if (archive := cluster.get("archive")) and archive["failing"]:
        console.print(f"[red]{archive_line(archive)}[/]")
    for member in cluster["members"]:
        if alarms := member.get("alarms"):
            console.print(f"[red]{member['name']}: {', '.join(alarms)}[/]")
    show_problems(cluster.get("problems", []), console)


def sync_line(cluster: dict[str, Any]) -> str:
    """Who must have a commit before it is acknowledged, and whether that is in force."""
    sync = cluster.get("sync")
    if not sync:
        return "commits wait for no standby: a failover may lose the last ones"
    who = f"any {sync['k']} of {', '.join(sync['members'])}" if sync["k"] else "no standby: there is none"
    line = f"commits wait for {who} (version {sync['version']})"
    if sync["commits_hang_for"]:
        return f"{line}[red]; they hang until enough are back of {', '.join(sync['commits_hang_for'])}[/]"
    if sync["in_place"] is None:
        return f"{line}; the holder does not tell how far it is"
    waiting_for = escape(sync["waiting_for"])
    return f"{line}[yellow]; waiting for {waiting_for}[/]" if waiting_for else line


def archive_line(archive: dict[str, Any]) -> str:
    """Only while something is wrong with it."""
    last = f"; the last that it got is {archive['last_wal']}" if archive["last_wal"] else ""
    return f"WAL has waited for the archive for {archive['waits_s']:.0f} s{last}"


def not_read_yet(mode: str) -> str:
    """In place of `sync_line`, which would tell of a mode that holds no more."""
    return (
        f"[yellow]this node has not read that in the store yet, and still shows mode {mode};[/]"
        " `failoverctl config` tells whom commits wait for once it has"
    )


def stack_told(outcome: dict[str, Any]) -> str:
    """Who decides, and who did before."""
    who = {"agents": "the agents decide", "pacemaker": "Pacemaker decides"}
    now = who[str(outcome["stack"])]
    if "changed" not in outcome:
        return now
    return f"{now} from now on" if outcome["changed"] else f"{now} already"


def pause_told(outcome: dict[str, Any]) -> str:
    """What holds now, and what did before."""
    if outcome.get("paused"):
        was = "it was not before" if outcome.get("changed") else "already"
        return f"failover is paused since {outcome.get('since')}; {was}"
    before = outcome.get("before_since")
    was = f"it was paused since {before}" if outcome.get("changed") else "it was not before either"
    return f"failover is not paused; {was}"


def show_problems(problems: list[dict[str, str]], console: Console) -> None:
    """Each with what was found and what to do; nothing where there is none."""
    for problem in problems:
        console.print(f"\n[red]{problem['error']}[/]", escape(problem["message"]), soft_wrap=True)
        console.print("  →", escape(problem["remedy"]), soft_wrap=True)


def _members(members: list[dict[str, Any]]) -> Table:
    table = Table("node", "az", "role", "state", "lag", "timeline", "agent", box=None, pad_edge=False)
    for member in members:
        state = str(member["state"])
        colour = "green" if state in _GOOD else "yellow"
        table.add_row(
            str(member["name"]),
            str(member["az"]),
            str(member["role"]),
            f"[{colour}]{state}[/]{_late(member)}",
            in_bytes(member.get("lag_bytes")),
            _or_dash(member.get("timeline")),
            _or_dash(member.get("version")),
        )
    return table


def _late(member: dict[str, Any]) -> str:
    """Of a standby that is told to replay late."""
    minutes = member.get("replay_delay_min") if member.get("role") == "standby" else 0
    return f", {minutes} min late" if minutes else ""


def _written_by(lease: dict[str, Any] | None) -> str:
    return f", written by agent {lease['agent']}" if lease and lease.get("agent") else ""


def _endpoints(endpoints: list[dict[str, Any]]) -> Table:
    """A line for each place that clients of an endpoint are led to, with the zones that are."""
    table = Table("endpoint", "vip", "port", "leads to", "from", "because", box=None, pad_edge=False)
    for endpoint in endpoints:
        who = [str(endpoint["name"]), str(endpoint["vip"]), str(endpoint["port"])]
        zones = endpoint.get("zones") or []
        ways: dict[tuple[str, str], list[str]] = {}
        for zone in zones:
            ways.setdefault((zone["node"], zone["because"]), []).append(zone["az"] or zone["table_id"])
        for (node, because), places in ways.items() or [(("", ""), [])]:
            every = len(places) == len(zones) > 1
            table.add_row(
                *who,
                node or ("nowhere" if places else "-"),
                "every zone" if every else ", ".join(places) or "-",
                escape(because or ("the primary's" if places else "-")),
            )
            who = ["", "", ""]
    return table


def _egresses(zones: list[dict[str, Any]]) -> Table:
    table = Table("way out of", "route table", "leads to", "open", "repaired", box=None, pad_edge=False)
    for zone in zones:
        is_open = {True: "[green]yes[/]", False: "[red]no[/]"}.get(zone["open"], "-")
        by = f"by {zone['repaired_by']}, {zone['repaired_at']}; its own is {zone['belongs_to']}"
        repaired = by if zone["repaired_by"] else "-"
        table.add_row(_or_dash(zone["az"]), zone["table"], _or_dash(zone["leads_to"]), is_open, repaired)
    return table


def in_bytes(count: object) -> str:
    if not isinstance(count, int):
        return "-"
    for unit, size in (("GiB", 1 << 30), ("MiB", 1 << 20), ("kiB", 1 << 10)):
        if count >= size:
            return f"{count / size:.1f} {unit}"
    return f"{count} B"


def _or_dash(value: object) -> str:
    return "-" if value in (None, "") else str(value)
