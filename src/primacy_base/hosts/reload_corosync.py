"""Bring this node's running Corosync to a new configuration, without losing quorum.

Every node finishes a step before any begins the next, because a reload on one node makes all members read
their own files.

  check    refuses what cannot work, and reports what `prepare` would do
  prepare  reloads without the nodes whose address has changed, as Corosync accepts no new address for a node
           ID that it knows. If Corosync is stopped or up to date, it only writes the file
  write    writes the new node list. While quorum would depend on nodes that have yet to join, the file keeps
           the present number of expected votes
  reload   loads that list on all members at once, waits for the run's nodes, and loads the final file

Each step starts from what `corosync-cmapctl` shows, so a run completes whatever an earlier one left undone.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from ..common.errors import Failure
from ..common.files import write_durably
from ..common.wait import poll
from .system import is_active, must

FILE = Path("/etc/corosync/corosync.conf")
JOIN_S = 60.0
NODE, QUORUM, DEVICE = "nodelist.node.", "quorum.", "quorum.device."
HINT = "check `journalctl -u corosync`, then repeat the command."

Keys = Mapping[str, str]  # named as in Corosync's configuration map


@dataclass(frozen=True, slots=True)
class Running:
    """The state of this node's Corosync."""

    keys: Keys
    members: frozenset[str]  # by name
    expected_votes: int
    total_votes: int
    is_quorate: bool


def parse(text: str) -> dict[str, str]:
    keys, path, count = {}, list[str](), 0
    for line in map(str.strip, text.splitlines()):
        if line == "node {":
            path.append(f"node.{count}")
            count += 1
        elif line.endswith(" {"):
            path.append(line.removesuffix(" {"))
        elif line == "}":
            path.pop()
        elif line and not line.startswith("#"):
            name, _, value = line.partition(": ")
            keys[".".join((*path, name))] = value
    return keys


def render(keys: Keys) -> str:
    lines, path = ["# A change of members is under way. site.yml completes it."], list[str]()
    for key in (*sorted(keys), ""):
        *sections, name = re.split(r"\.(?!\d)", key)
        while path != sections[: len(path)]:
            path.pop()
            lines.append("  " * len(path) + "}")
        for section in sections[len(path) :]:
            lines.append("  " * len(path) + section.partition(".")[0] + " {")
            path.append(section)
        lines.append("  " * len(path) + f"{name}: {keys[key]}" if key else "")
    return "\n".join(lines)


def under(keys: Keys, *prefixes: str) -> dict[str, str]:
    return {key: value for key, value in keys.items() if key.startswith(prefixes)}


def nodes(keys: Keys, field: str = "ring0_addr") -> dict[str, str]:
    """Return `field` of every node, by the node's name."""
    named = {
        key.removesuffix("name"): name for key, name in under(keys, NODE).items() if key.endswith(".name")
    }
    return {name: keys[prefix + field] for prefix, name in named.items()}


def is_loaded(now: Running, wanted: Keys) -> bool:
    return wanted.items() <= now.keys.items() and under(now.keys, NODE, QUORUM).keys() <= wanted.keys()


def replaced(now: Running, wanted: Keys) -> set[str]:
    return {name for name, address in nodes(now.keys).items() if nodes(wanted).get(name, address) != address}


def keeps_quorum(now: Running, wanted: Keys, present: Iterable[str]) -> bool:
    """True if the nodes `present` have quorum under `wanted`, or if there is no quorum to lose."""
    device = under(wanted, DEVICE)
    device_votes = bool(device) and device == under(now.keys, DEVICE) and now.total_votes > len(now.members)
    votes = len(nodes(wanted).keys() & present) + device_votes
    return not now.is_quorate or 2 * votes > len(nodes(wanted)) + bool(device)


def with_present_votes(now: Running, keys: Keys) -> dict[str, str]:
    """Return `keys` with the quorum settings that are in force, whatever the length of the node list."""
    least = 3 if under(now.keys, DEVICE) else 1  # with fewer, Corosync disables the quorum device
    votes = {"quorum.expected_votes": str(max(now.expected_votes, least))}
    others = {key: value for key, value in keys.items() if not key.startswith(QUORUM)}
    return others | under(now.keys, QUORUM) | votes


def without_replaced(now: Running, wanted: Keys) -> dict[str, str]:
    """Return the configuration in force, less the replaced nodes."""
    keys = {key: now.keys.get(key, value) for key, value in wanted.items() if not key.startswith(NODE)}
    for place, name in enumerate(sorted(nodes(now.keys).keys() - replaced(now, wanted))):
        keys |= {f"{NODE}{place}.{f}": nodes(now.keys, f)[name] for f in ("name", "nodeid", "ring0_addr")}
    return with_present_votes(now, keys)


def refuse(now: Running, wanted: Keys, taking_part: Sequence[str]) -> None:
    addresses = nodes(now.keys)
    if stale := sorted(name for name in now.members if nodes(wanted).get(name) != addresses[name]):
        raise Failure(
            "FormerNodeRuns",
            f"Corosync on {stale[0]} at {addresses[stale[0]]} is still a member, but the inventory has no"
            " such node at that address. Corosync was not changed.",
            "stop that instance, then repeat the command.",
        )
    if not keeps_quorum(now, wanted, {*now.members, *taking_part}):
        absent = ", ".join(sorted(nodes(wanted).keys() - {*now.members, *taking_part}))
        raise Failure(
            "QuorumAtRisk",
            f"without {absent}, the new Corosync configuration has no quorum, and Pacemaker would stop"
            " PostgreSQL. Corosync was not changed.",
            f"start {absent}, and do not use --limit.",
        )


def run(*argv: str, ok: tuple[int, ...] = (0,)) -> str:
    return must("CorosyncFailed", HINT, *argv, ok=ok)


def read_state() -> Running:
    keys = dict(re.findall(r"^(\S+) \(\w+\) = (.*)$", run("corosync-cmapctl"), re.MULTILINE))
    output = run("corosync-quorumtool", "-s", ok=(0, 2))  # 2: no quorum
    votes = dict(re.findall(r"^(\w[\w ]*): +(\w+)", output, re.MULTILINE))
    ids = nodes(keys, "nodeid")
    members = frozenset(name for name in ids if keys.get(f"runtime.members.{ids[name]}.status") == "joined")
    expected, total = int(votes["Expected votes"]), int(votes["Total votes"])
    return Running(keys, members, expected, total, votes["Quorate"] == "Yes")


def load() -> None:
    """Make every member read its file. In Corosync 3.1.9, the tool exits with 0 even if that is refused."""
    output = run("corosync-cfgtool", "-R")
    if (status := read_state().keys.get("config.reload_status")) != "1":
        raise Failure("ReloadRefused", f"Corosync did not load {FILE} (status {status}): {output}", HINT)


def write(text: str) -> None:
    FILE.parent.mkdir(exist_ok=True)
    write_durably(FILE, text, mode=0o644)


def write_final(now: Running, text: str) -> None:
    # It reads its settings only when it starts. A later task starts it, in this run or the next.
    if under(now.keys, DEVICE) != under(parse(text), DEVICE) and is_active("corosync-qdevice"):
        run("systemctl", "stop", "corosync-qdevice")
    write(text)


def prepare(text: str, taking_part: Sequence[str], dry: bool) -> dict[str, bool]:
    wanted, now = parse(text), read_state() if is_active("corosync") else None
    if now is None or is_loaded(now, wanted):
        differs = not FILE.exists() or FILE.read_text() != text
        if differs and not dry:
            write(text)
        return {"changed": differs, "must_reload": False}
    refuse(now, wanted, taking_part)
    if replaced(now, wanted) and not dry:
        write(render(without_replaced(now, wanted)))
        load()
    return {"changed": True, "must_reload": True}


def write_node_list(text: str) -> None:
    wanted, now = parse(text), read_state()
    if keeps_quorum(now, wanted, now.members):
        write_final(now, text)
    else:
        write(render(with_present_votes(now, wanted)))


def reload(text: str, taking_part: Sequence[str]) -> None:
    load()
    wanted = parse(text)
    for _ in poll(JOIN_S, 0.5):
        if not (missing := ", ".join(sorted(set(taking_part) - (now := read_state()).members))):
            break
    else:
        hint = "check `journalctl -u corosync` there, and UDP port 5405. Then repeat the command."
        raise Failure("NodeNotJoined", f"{missing} did not join Corosync within {JOIN_S:g} s.", hint)
    if not is_loaded(now, wanted):
        refuse(now, wanted, ())
        write_final(now, text)
        load()


def run_step(step: str, text: str, taking_part: Sequence[str] = ()) -> dict[str, bool]:
    text = text.rstrip() + "\n"
    if step == "write":
        write_node_list(text)
    elif step == "reload":
        reload(text, taking_part)
    else:
        return prepare(text, taking_part, dry=step != "prepare")
    return {"changed": True}
