"""Finds settings that are spelt correctly, but whose written value is not the effective one."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from . import aliases, defaults
from .findings import Finding, Weight
from .written import Assignment, UnreadFile

# The groups and hosts that a cluster has, or may get later.
GROUPS = re.compile(r"db|app|quorum|mon|pool|nat|db_(next|previous|retired)|all|up|avoided|aws_ec2")
HOSTS = re.compile(r"(db|app|quorum|mon|read|pool)[1-9]\d*|app|quorum|mon|nat(-[a-z])?|localhost")
_NODES_PER_GENERATION = 100  # db1 is followed by db201, and that by db301
_WITHOUT_POSTGRESQL = re.compile(r"(app|quorum|mon|pool)\d*|nat(-[a-z])?|localhost")
_OF_NODES = ("postgresql_", "failover_agent_priority", "failover_agent_nofailover")
# The controller and several kinds of hosts must agree on these. docs/reference/settings.md says the same.
_OF_THE_CLUSTER = re.compile(
    r"(primacy|provision|preflight|cluster_secrets)_\w+|ha_stack|failover_agent_(peer|replication)_port"
    r"|postgresql_(version|port|roles|max_connections|adopt_\w+)"
)
MAY_DIFFER = (
    "primacy_backup_processes",
    "primacy_endpoint_urls",
    "primacy_overcommit",
    "primacy_pgdg",
    "primacy_pgdg_fingerprint",
    "primacy_pgdg_key",
    "primacy_pgdg_url",
    "primacy_prewarm",
    "primacy_s3_ca_file",
    "primacy_sizing",
    "primacy_ssh_public_keys",
)
_OF_INIT = ("00-defaults.yml", "connection.yml")
_IN_ALL = "the settings of the whole cluster belong in the directory group_vars/all."


def overridden(written: Sequence[Assignment], effective: Mapping[str, Any]) -> Iterator[Finding]:
    """Yield each assignment that a later one for the same host or group replaces with something else.

    `effective` has the controller's values.
    """
    for *losers, winner in _by_variable(written).values():
        for one in losers:
            is_merged = _is_for_all(one) and _includes(effective.get(one.name), one.value)  # hash_behaviour
            if not (is_merged or _is_shipped(one) or _includes(winner.value, one.value)):
                yield Finding(
                    f"{one.place}: {one.name} has no effect, because {winner.place} sets it again. HINT: keep"
                    " one of the two. Ansible takes the last value whole, and reads files in alphabetical"
                    " order.",
                    Weight.DOUBT if one.name.startswith("ansible_") else Weight.MISTAKE,
                )


def _is_shipped(one: Assignment) -> bool:
    """True for what any release's `init` has written as a default, which is there to be overridden."""
    if Path(one.source).name not in _OF_INIT:
        return False
    if one.name == "primacy_secrets_dir":
        return "inventory_dir" in str(one.value)
    parts = one.value.values() if isinstance(one.value, Mapping) else [one.value]
    return one.name.startswith("ansible_") or not any(parts) or one.value == _default(one.name)


def _default(name: str) -> Any:
    return defaults.literals().get(aliases.current_name(name))


def comparable(written: Sequence[Assignment]) -> list[Assignment]:
    """Return the assignments whose value the controller should have, as it is written."""
    variables = _by_variable(written)
    winners = (rivals[-1] for rivals in variables.values())
    return [
        one
        for one in winners
        if _is_for_all(one) and one.is_literal and (one.name, "localhost", True) not in variables
    ]


def ineffective(
    expected: Iterable[Assignment], effective: Mapping[str, Any], encrypted: Sequence[Path]
) -> Iterator[Finding]:
    """Yield each assignment that loses to something that we cannot read."""
    suspects = [*map(str, encrypted), "a group_vars directory beside the playbook", "a vars plugin"]
    for one in expected:
        if one.name in effective and not _includes(effective[one.name], one.value):
            yield Finding(
                f"{one.place}: {one.name} has no effect, because Ansible skips this file or has another"
                f" value. HINT: look for that in {', or in '.join(suspects)}.",
                Weight.DOUBT,
            )


def misplaced(written: Sequence[Assignment], groups: Mapping[str, Collection[str]]) -> Iterator[Finding]:
    """Yield the settings that are written for a host or a group on which they cannot take effect."""
    for_all = {one.name: one for one in written if _is_for_all(one)}
    for *_, one in _by_variable(written).values():
        if _is_for_all(one):
            yield from _of_one_node_for_all(one)
            continue
        if not _exists(one, groups):
            kind = "host" if one.is_of_host else "group"
            yield Finding(
                f"Nothing reads the file {one.source}, because there is no {kind} {one.entity}. HINT: a"
                f" host's settings belong in host_vars, and {_IN_ALL}"
            )
        elif is_ours(one, groups):
            yield from _narrowed(one, for_all.get(one.name))


def _of_one_node_for_all(one: Assignment) -> Iterator[Finding]:
    if _node_number(node := Path(one.source).stem) and not one.is_in_host_file:
        text = f"{one.source} applies to every host. HINT: for {node} alone, move it to host_vars/{node}.yml."
        yield Finding(text, Weight.DOUBT)


def _narrowed(one: Assignment, for_all: Assignment | None) -> Iterator[Finding]:
    """Check a setting for a part of the cluster against the value for all of it."""
    general = for_all.value if for_all else _default(one.name)
    if _includes(general, one.value) and _includes(one.value, general):
        return

    is_for_nodes = one.name.startswith(("postgresql_", "failover_agent_"))
    if for_all and one.is_in_host_file and not one.is_of_host and not for_all.is_in_host_file:
        yield Finding(
            f"{one.place}: {one.name} has no effect, because {for_all.place} outranks a group's variables in"
            f" a file of hosts. HINT: keep one of the two, or move this one to group_vars/{one.entity}.yml."
        )
    elif _OF_THE_CLUSTER.fullmatch(one.name) and one.name not in MAY_DIFFER:
        others = f"the value of {for_all.place}" if for_all else "the default"
        yield Finding(
            f"{one.place}: {one.name} is set only for {one.entity}, so the rest of the cluster uses {others}."
            f" HINT: {_IN_ALL}"
        )
    elif one.name.startswith(_OF_NODES) and _WITHOUT_POSTGRESQL.fullmatch(one.entity):
        yield Finding(
            f"{one.place}: {one.name} has no effect, because {one.entity} is no node. HINT: {_IN_ALL}"
        )
    elif for_all and (lost := _lost_keys(for_all.value, one.value)):
        yield Finding(
            f"{for_all.place}: {', '.join(lost)} of {one.name} has no effect on {one.entity}, because"
            f" {one.place} replaces the whole mapping. HINT: repeat it there, with null for the default."
        )
    elif for_all and is_for_nodes and one.entity == "db" and not _includes(one.value, for_all.value):
        yield Finding(
            f"{for_all.place}: {one.name} has no effect, because {one.place} sets it for every node. HINT:"
            " keep one of the two."
        )


def outranked(written: Sequence[Assignment]) -> Iterator[Finding]:
    """Yield each setting for the nodes that the group `up` replaces, which sorts later and has them all."""
    of_groups = [rivals[-1] for rivals in _by_variable(written).values() if not rivals[-1].is_of_host]
    winners = {one.name: one for one in of_groups if one.entity == "up" and not one.is_in_host_file}
    for one in (one for one in of_groups if one.entity in ("aws_ec2", "db")):
        if (winner := winners.get(one.name)) and not _includes(winner.value, one.value):
            yield Finding(
                f"{one.place}: {one.name} has no effect, because {winner.place} sets it for every running"
                " host. HINT: keep one of the two."
            )


def of_absent_nodes(
    written: Sequence[Assignment], groups: Mapping[str, Collection[str]], node_count: object
) -> Iterator[Finding]:
    """Yield the files of nodes that the cluster neither has nor would launch, such as db4 of three."""
    if not str(node_count).isdecimal():
        return
    live = [number for host in groups.get("db", ()) if (number := _node_number(host))]
    oldest = min(live, default=1) // _NODES_PER_GENERATION
    for one in written:
        if not one.is_of_host or one.entity in groups.get("all", ()):
            continue
        generation, position = divmod(_node_number(one.entity), _NODES_PER_GENERATION)
        if position and (generation < oldest or position > int(str(node_count))):
            yield Finding(
                f"Nothing reads {one.source} for {one.entity}, because the cluster has no such node. HINT:"
                " compare the name with `primacy status` and primacy_node_count.",
                Weight.DOUBT,
            )


def _node_number(host: str) -> int:
    return int(found[1]) if (found := re.fullmatch(r"db(\d+)", host)) else 0


def shadowed_by_parameters(written: Sequence[Assignment]) -> Iterator[Finding]:
    """Yield each setting, such as postgresql_max_connections, that postgresql_settings has too."""
    for_all = {one.name: one for one in written if _is_for_all(one)}
    settings = for_all.get("postgresql_settings")
    if not settings or not isinstance(settings.value, Mapping):
        return
    for parameter, value in settings.value.items():
        one = for_all.get(f"postgresql_{str(parameter).lower()}")
        if one and value is not None and one.name not in str(value) and not _includes(value, one.value):
            yield Finding(
                f"{one.place}: {one.name} has no effect, because postgresql_settings at {settings.place} has"
                f" {parameter}. HINT: keep one of the two."
            )


def incomplete(written: Iterable[Assignment], collections: Collection[str]) -> Iterator[Finding]:
    """Yield the keys that YAML discards. A blank list or mapping, named in `collections`, is simply empty."""
    for one in written:
        if one.is_blank and one.name not in collections:
            yield Finding(f"{one.place}: {one.name} has no value. HINT: give it one, or remove the line.")
        for key in one.blank_keys:
            yield Finding(
                f"{one.source}:{key.line}: the key {key.name} of {one.name} has no value. HINT: between"
                " braces, a comma ends a value, so quote one that has commas. For the default, write null."
            )
        for key in one.repeated_keys:
            yield Finding(
                f"{one.source}:{key.line}: the key {key.name} of {one.name} has no effect, because line"
                f" {key.repeated_at} sets it again. HINT: keep one of the two."
            )


def unread(files: Iterable[UnreadFile], is_setting: Callable[[str], bool]) -> Iterator[Finding]:
    """Yield each file of settings that Ansible passes over."""
    for file in files:
        if file.is_encrypted or any(map(is_setting, file.names)):
            yield Finding(f"Nothing reads the file {file.path}, because {_why_unread(file.path)}")


def _why_unread(path: Path) -> str:
    if not {"group_vars", "host_vars"} & set(path.parts):
        return f"it is outside group_vars and host_vars. HINT: {_IN_ALL}"
    if path.suffix not in ("", ".yml", ".yaml", ".json"):
        return "its name does not end in .yml. HINT: rename it. To set it aside, end its name in .bak."
    if path.parent.name in ("group_vars", "host_vars"):
        rivals = sorted(one.name for one in path.parent.iterdir() if one.stem == path.stem and one != path)
        return f"Ansible takes {rivals[0]} instead. HINT: move it into the directory {path.stem}."
    return f"Ansible skips its directory. HINT: that has a dot in its name, or a rival; {_IN_ALL}"


def _by_variable(written: Iterable[Assignment]) -> dict[tuple[str, str, bool], list[Assignment]]:
    found = defaultdict(list)
    for one in written:
        found[one.name, one.entity, one.is_of_host].append(one)
    return found


def _is_for_all(one: Assignment) -> bool:
    return one.entity == "all" and not one.is_of_host


def _exists(one: Assignment, groups: Mapping[str, Collection[str]]) -> bool:
    if one.is_of_host:
        is_range = "[" in one.entity  # such as db[1:3], in a file of hosts
        return is_range or one.entity in groups.get("all", ()) or bool(HOSTS.fullmatch(one.entity))
    return one.entity in groups or bool(GROUPS.fullmatch(one.entity))


def is_ours(one: Assignment, groups: Mapping[str, Collection[str]]) -> bool:
    """False for the hosts and groups of an inventory that serves other purposes too."""
    hosts = [one.entity] if one.is_of_host else groups.get(one.entity, ())
    is_planned = (HOSTS if one.is_of_host else GROUPS).fullmatch(one.entity)
    return bool(is_planned) or any(host in groups.get("db", ()) for host in hosts)


def _lost_keys(general: Any, own: Any) -> list[str]:
    if not isinstance(general, Mapping) or not isinstance(own, Mapping):
        return []
    return [str(key) for key in general if key not in own]


def _includes(effective: Any, value: Any) -> bool:
    """True if nothing of `value` is lost. A mapping may have gained keys, and "5" is 5."""
    if isinstance(value, Mapping):
        has_keys = isinstance(effective, Mapping) and all(key in effective for key in value)
        return has_keys and all(_includes(effective[key], one) for key, one in value.items())
    if isinstance(value, list | tuple):
        has_items = isinstance(effective, list | tuple) and len(effective) == len(value)
        return has_items and all(map(_includes, effective, value))
    if isinstance(value, bool) or isinstance(effective, bool):
        return str(effective).lower() == str(value).lower()
    return bool(effective == value or str(effective) == str(value))
