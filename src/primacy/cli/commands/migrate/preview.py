"""Lists what a physical migration changes, and the inventory's lines that keep the source's behavior.

The nodes' side comes from the role's own templates, so it counts the inventory as it is now, applied or not.
"""

from __future__ import annotations

import json
import math
import tempfile
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path

import yaml

from primacy.cli.cluster.remote import Json
from primacy.cli.commands.migrate import access, setting_changes
from primacy.cli.playbook.run_ansible import play
from primacy.node.upgrade.findings import Finding, listed, warning
from primacy_base.common import postgres_conf
from primacy_base.inventory import extensions
from primacy_base.plan.secrecy import HIDDEN

# They have variables of their own, from which others are derived.
_WITH_A_VARIABLE = ("max_connections",)


@dataclass(frozen=True, slots=True)
class Preview:
    findings: list[Json]
    settings: list[Json]  # each that differs, with its `name`, and its value on the `source` and the `target`
    inventory: Json  # the variables to add
    declared: list[str]  # the settings that the inventory already has


NOTHING = Preview([], [], {}, [])


def preview(inventory: Sequence[str], node: str, source: Json) -> Preview:
    """`source` is `description.behavior` of a node. Raises Failure."""
    rendered = _rendered(inventory, node, source["carried"])
    ours, alone = (
        setting_changes.of_nodes(rendered[file], source["sizing"], rendered["load"])
        for file in ("conf", "conf_alone")
    )
    settings = setting_changes.changes(source, ours)
    rules = access.of_source(source["hba"])
    poolers = [f"{address}/32" for address in rendered["poolers"]]  # they apply the rules to their clients
    own_rules = [rule for rule in access.of_nodes(rendered["hba"]) if rule.address not in poolers]
    logins = access.changes(rules, own_rules, source["logins"], source["databases"])
    replicates = {
        role: groups
        for role, groups in source["logins"].items()
        if source["attributes"][role]["REPLICATION"] or source["attributes"][role]["SUPERUSER"]
    }
    replication = access.replication_changes(rules, own_rules, replicates)

    variables = _settings_to_declare(source, ours, alone)
    variables |= _extensions_to_declare(source, rendered)
    entries = access.entries(rules, has_poolers=bool(poolers))
    if logins and not rendered["has_hba_entries"]:
        variables["postgresql_hba_entries"] = entries

    findings = [
        *_of_settings(settings, source),
        *_of_access([*logins, *replication]),
        *_of_options(entries),
        *_of_roles(rendered["roles"], source),
    ]
    changes = [asdict(change) for change in settings]
    return Preview([finding.fields() for finding in findings], changes, variables, rendered["declared"])


def _rendered(inventory: Sequence[str], node: str, carried: dict[str, str]) -> Json:
    with tempfile.TemporaryDirectory(prefix="primacy-") as private:
        adopted, file = Path(private, "adopted.conf"), Path(private, "preview.json")
        adopted.write_text("".join(postgres_conf.line(name, value) for name, value in carried.items()))
        request = {
            "preview__node": node,
            "preview__file": str(file),
            **dict.fromkeys(("primacy_adopted_file", "postgresql__adopted_file"), str(adopted)),
            "primacy_source": {},  # as after `finish`
        }
        play("internal/move_preview", inventory, "--check", "-e", json.dumps(request))
        return dict(json.loads(file.read_bytes()))


def _settings_to_declare(source: Json, ours: dict[str, str], alone: dict[str, str]) -> Json:
    """Return those that the nodes would lack without adopted.conf. A possible secret stays there."""
    found = {}
    for name, value in sorted(ours.items()):
        parameter = source["parameters"].get(name)
        text = setting_changes.spelled(value, parameter)
        without = setting_changes.spelled(
            alone.get(name, parameter["default"] if parameter else ""), parameter
        )
        if text != without and setting_changes.shown(name, text, parameter) != HIDDEN:
            found[name] = (
                int(text) if parameter and parameter["type"] == "integer" and text.isdecimal() else text
            )

    variables = {f"postgresql_{name}": found.pop(name) for name in _WITH_A_VARIABLE if name in found}
    if source["configured"].get("wal_level") == "logical" != ours["wal_level"]:
        variables["postgresql_wal_level"] = "logical"
    return variables | ({"postgresql_settings": found} if found else {})


def _extensions_to_declare(source: Json, rendered: Json) -> Json:
    """Declare those that need a package. Only with sizing does the declaration install it."""
    declared = [{"name": one["name"], "database": one["database"]} for one in rendered["extensions"]]
    needy = [one for one in source["extensions"] if one["name"] in extensions.PACKAGES]
    variables: Json = {"postgresql_extensions": [one for one in needy if one not in declared]}
    if not rendered["is_sized"]:
        lacking = extensions.packages(needy, rendered["version"], rendered["packages"])
        variables["postgresql_extension_packages"] = lacking
    return {name: items for name, items in variables.items() if items}


def _of_settings(changes: list[setting_changes.Change], source: Json) -> Iterator[Finding]:
    def line(change: setting_changes.Change) -> str:
        when = ", after `finish`" if change.name in source["equal_until_finish"] else ""
        return f"\n  {change.name}: {change.source or 'empty'} -> {change.target or 'empty'}{when}"

    if changes:
        hint = "To keep one, put it into postgresql_settings, unless the cluster manages it."
        yield warning("settings", "these settings change", "".join(map(line, changes)), hint)


def _of_access(changes: list[access.Change]) -> Iterator[Finding]:
    if changes:
        hint = (
            "Declare the rules in postgresql_hba_entries, and the clients' networks in primacy_client_cidrs."
            " The role postgres logs in only on a node's socket."
        )
        yield warning("access", "these logins change", "".join(f"\n  {change}" for change in changes), hint)


def _of_options(entries: Sequence[Json]) -> Iterator[Finding]:
    if addresses := sorted({entry["address"] for entry in entries if "options" in entry}):
        hint = (
            "Compare them with the source's pg_hba.conf: passwords are hidden, and PostgreSQL does not show"
            " every option, such as clientname, or the ldaps and the scope of an ldapurl. A map belongs in"
            " postgresql_ident_maps. The nodes accept client certificates only from their ssl_ca_file."
        )
        yield warning("access", "rules with options", f"need a review, for {listed(addresses)}", hint)


def _of_roles(declared: list[Json], source: Json) -> Iterator[Finding]:
    for role in declared:
        theirs = source["attributes"].get(role["name"], {})
        changed = [
            flag if role["flags"][flag] else f"NO{flag}"
            for flag in theirs
            if theirs[flag] != role["flags"][flag]
        ]
        if changed:
            hint = "Declare the attributes that it is to keep in postgresql_roles."
            yield warning("access", f"role {role['name']}", f"gets {' '.join(changed)} at `finish`", hint)


def lines(variables: Json) -> Iterator[str]:
    """Yield the variables as YAML, with one line for each item of a list."""
    if variables:
        yield "To keep the source's configuration in the inventory, merge these lines into cluster.yml:"
    for name, value in variables.items():
        if isinstance(value, list):
            yield f"{name}:"
            yield from (f"  - {_yaml(item, is_inline=True)}" for item in value)
        else:
            yield from _yaml({name: value}, is_inline=False).splitlines()


def _yaml(value: object, *, is_inline: bool) -> str:
    dumper = type("Dumper", (yaml.SafeDumper,), {})
    yaml.add_representer(str, _text, Dumper=dumper)
    return yaml.dump(
        value, Dumper=dumper, default_flow_style=is_inline, sort_keys=False, width=math.inf
    ).strip()


def _text(dumper: yaml.SafeDumper, text: str) -> yaml.Node:
    """Ansible would take braces for a template."""
    is_template = any(mark in text for mark in ("{{", "{%", "{#"))
    return dumper.represent_scalar("!unsafe", text) if is_template else dumper.represent_str(text)
