"""Filters that validate the whole inventory, and compare it with the existing cluster."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import cache
from pathlib import Path
from typing import Any

import yaml
from ansible import context
from ansible.errors import AnsibleError
from ansible.parsing.dataloader import DataLoader
from ansible.utils.display import Display
from ansible.utils.vars import load_extra_vars
from ansible_collections.primacy.primacy.src.primacy_base.inventory import (
    aliases,
    arguments,
    changes,
    defaults,
    definitions,
    differences,
    features,
    findings,
    generations,
    identity,
    ignored,
    indirect,
    matrix,
    outdated_secrets,
    overrides,
    partner,
    releases,
    replicas,
    second_names,
    ssh_keys,
    unread,
    upgrade,
    zones,
)
from ansible_collections.primacy.primacy.src.primacy_base.inventory import variables as inventory
from jinja2 import Undefined, UndefinedError

ROOT = Path(__file__).resolve().parents[2]
LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)

# Roles whose variables are all validated. For the other roles, only names, choices, booleans and numbers are.
VALIDATED = ("settings", "postgresql", "failover_agent", "pgpool", "pgbouncer")
Variables = Mapping[str, Any]


def inventory_problems(
    hostvars: Variables, hosts: Iterable[str], only: str = "", prefix: str = ""
) -> list[str]:
    """Return one message per invalid value and per refused finding, and warn about the other findings.

    `only` is a regular expression for the start of the names whose values are checked. Instances and secrets
    of another cluster are always refused. `prefix` is that of a destructive playbook's arguments.
    """
    validated, _ = _specs()
    own = _read("postgresql/vars/main.yml")["postgresql__own_settings"]
    by_host = {host: hostvars[host] for host in hosts}
    scopes = list(_scopes(by_host, hostvars))
    found: dict[str, None] = {}
    # A playbook that reads few settings, such as teardown.yml, must not depend on the others.
    is_strict = _is_strict(hostvars) and not only
    for finding in _ignored(hostvars, scopes, prefix):
        if finding.is_refused(is_strict=is_strict):
            found[finding.refusal] = None
        else:
            Display().warning(finding.text)

    for variables in scopes:
        values = _values(variables, sorted(name for name in validated if re.match(only, name)))
        found |= dict.fromkeys(inventory.problems(values, validated, tuple(own)))
    if not only:
        found |= dict.fromkeys(
            zones.unskipped({host: _values(one, zones.OF_A_HOST) for host, one in by_host.items()})
        )
    return list(found) or _of_another_cluster({"localhost": hostvars["localhost"], **by_host})


def role_problems(variables: Variables, names: Iterable[str]) -> list[str]:
    """Return one message per second name among `names`, and per shared setting of the wrong type."""
    validated, _ = _specs()
    values = _values(variables, sorted(validated.keys() & second_names.settings().values()))
    return [one.refusal for one in second_names.findings(names)] + inventory.wrong_values(values, validated)


def identity_problems(hostvars: Variables) -> list[str]:
    """Return one message if the instances are another cluster's, and one if the secrets are."""
    return _of_another_cluster({host: hostvars[host] for host in ("localhost", *hostvars)})


def operation_problems(hostvars: Variables, operation: str, secrets_dir: str) -> list[str]:
    """Return one message for each feature of the cluster that rules the operation out."""
    nodes = hostvars["localhost"]["groups"].get("db", [])
    found = features.built(Path(secrets_dir).expanduser())
    for host in ("localhost", *sorted(nodes)[:1]):  # a node also has the variables of its groups
        found |= features.declared(_values(hostvars[host], features.VARIABLES))
    written = hostvars["localhost"]
    return [aliases.as_written(str(refused), written) for refused in matrix.refusals(operation, found)]


def declared_features(variables: Variables) -> dict[str, str]:
    return features.declared(_values(variables, features.VARIABLES))


def software_problems(declared: Variables, host: str, versions: str, **duties: bool) -> list[str]:
    """Return one message for each declared feature that the host's software rules out."""
    found = {**declared, **features.installed(host, versions, **duties)}
    return [str(one) for one in matrix.conflicts(found)]


def unknown_settings(hostvars: Variables, hosts: Iterable[str], prefix: str = "") -> list[str]:
    """Return one sentence per variable, key or file that has no effect on these hosts."""
    scopes = list(_scopes({host: hostvars[host] for host in hosts}, hostvars))
    return [finding.text for finding in _ignored(hostvars, scopes, prefix)]


def indirect_values(hostvars: Variables) -> list[str]:
    """Return the settings' values that come from Vault, a lookup or a plugin, and so may be secrets."""
    files = list(definitions.plain_files(hostvars["localhost"]["ansible_inventory_sources"]))
    settings = _specs()[1].keys() - definitions.Product(ROOT).derived.keys() - set(unread.OF_INSTANCES)
    found: set[str] = set()
    for host in {"localhost", *hostvars}:
        rendered = defined_parts(hostvars[host], settings)
        rendered |= defined_parts(hostvars[host], indirect.read_by_undefined(rendered, files))
        found |= indirect.values(rendered, files)
    return sorted(found)


def defined_parts(variables: Variables, names: Iterable[str]) -> dict[str, Any]:
    """Return these variables, with UNDEFINED for each entry that depends on facts or on roles' defaults."""
    return {name: _defined_part(variables, name) for name in names if name in variables}


def _defined_part(container: Any, key: object) -> Any:
    try:
        value = container[key]
        if isinstance(value, Mapping):
            return {one: _defined_part(value, one) for one in value}
        if isinstance(value, list):
            return [_defined_part(value, index) for index in range(len(value))]
        return _evaluated(value)
    except (AnsibleError, UndefinedError) as error:
        if _must_stop_the_run(error):
            raise
        return indirect.UNDEFINED


def fixed_settings(variables: Variables) -> dict[str, Any]:
    """Return all that `aws_changes` and `node_changes` read of a host's variables.

    `values` has the settings with their defaults, and `unknown` those that cannot be evaluated here.
    """
    fixed = [name for name, (kind, _) in changes.CHANGES.items() if kind is changes.Kind.REFUSED]
    names = [*fixed, "primacy_backup", "primacy_endpoints", *differences.ADDRESSES]
    literals = {name: value for name, value in defaults.literals().items() if name in names}
    values = _values(variables, names)
    return {
        "values": literals | values,
        "unknown": sorted(set(names) & set(variables) - values.keys()),
        "pair": _values(variables, ("primacy_pair", "primacy_witness_region")),
    }


def placements(hostvars: Variables) -> list[dict[str, Any]]:
    """Return the name, tags and zone of each of the cluster's instances."""
    hosts = [_values(hostvars[host], ("inventory_hostname", "ec2_tags", "primacy_az")) for host in hostvars]
    return [host for host in hosts if "primacy:cluster" in host.get("ec2_tags", {})]


def aws_changes(
    fixed: Variables, hosts: list[Variables], found: Variables, may_differ: str | list[str]
) -> list[str]:
    """Return one message per setting that differs from the AWS resources in `found`."""
    different = differences.in_aws(_evaluated(fixed["values"]), found, _evaluated(hosts))
    return _refusals(different, listed_names(may_differ), set(fixed["unknown"]))


def node_changes(
    fixed: Variables,
    node: str,
    found: Variables | None,
    may_differ: str | list[str],
    secrets_dir: str,
    version_may_differ: bool = False,
) -> list[str]:
    """Return one message per setting that differs from the node's files in `found`."""
    if not found:
        return []
    if too_old := releases.node_refusal(node, found["release"]):
        return [str(too_old)]

    wanted, unknown = _evaluated(fixed["values"]), set(fixed["unknown"])
    agent = yaml.safe_load(found["agent"])
    knows_addresses = unknown.isdisjoint(("primacy_endpoints", *differences.ADDRESSES))
    for address in differences.abandoned_addresses(wanted, agent) if knows_addresses else ():
        Display().warning(
            f"The virtual IP {address} is no longer in the inventory, and will not follow a failover. HINT:"
            " move its clients, then run `aws ec2 delete-route --destination-cidr-block"
            f" {address}/32 --route-table-id ID` for {', '.join(agent['ec2']['route_table_ids'])}."
        )
    different = differences.on_node(wanted, {**found, "agent": agent}, node)
    if version_may_differ:  # `upgrade_plan` compares these
        different = (one for one in different if one.setting not in upgrade.SETTINGS)
    may_differ = listed_names(may_differ)
    refusals = _refusals(different, may_differ, unknown)
    if "primacy_secrets_dir" not in may_differ:
        refusals += map(str, outdated_secrets.problems(Path(secrets_dir).expanduser(), node, found))
    if agent.get("partner") and "primacy_partner" not in may_differ:
        pair = _evaluated(fixed["pair"])
        refusals += map(str, partner.node_problems(pair, node, agent["partner"], found["pair_state"]))
    return refusals


def upgrade_plan(request: Variables, nodes: Variables) -> dict[str, Any]:
    """Return the step of upgrade_postgresql.yml that is due, and one message per refusal."""
    return dict(upgrade.plan(_evaluated(request), _evaluated(nodes)))


def generation_problems(request: Variables) -> list[str]:
    """Return one message per reason against a second generation of nodes."""
    return list(generations.problems(_evaluated(request)))


def listed_names(given: object) -> list[str]:
    """Return the names in a list, which may be nested, or in the string that `-e NAME=a,b` passes."""
    if isinstance(given, list | tuple):
        return [name for one in given for name in listed_names(one)]
    return re.findall("[^, ]+", str(given or ""))


def _of_another_cluster(by_host: Mapping[str, Variables]) -> list[str]:
    controller = _values(by_host["localhost"], ("primacy__inventory_error", "check_may_differ"))
    if error := controller.get("primacy__inventory_error"):  # from plugins/inventory/cluster.py
        return [error]
    hosts = {host: _values(variables, identity.VARIABLES) for host, variables in by_host.items()}
    return [str(one) for one in identity.refusals(hosts, listed_names(controller.get("check_may_differ")))]


def _is_strict(hostvars: Variables) -> bool:
    controller = _values(hostvars["localhost"], [findings.STRICT]) if "localhost" in hostvars else {}
    return features.is_true(defaults.setting(controller, findings.STRICT))


def _ignored(hostvars: Variables, scopes: list[Variables], prefix: str) -> list[findings.Finding]:
    if not scopes:
        return []
    names: set[str] = set()
    for variables in scopes:
        of_instance = unread.OF_INSTANCES if "primacy_instance" in variables else ()
        names |= {str(name) for name in variables if name not in of_instance}
    controller = hostvars.get("localhost")

    def evaluate(wanted: Iterable[str]) -> dict[str, Any]:
        if controller is None:
            return {}
        wanted = list(wanted)
        return {name: None for name in wanted if name not in controller} | _readable(controller, wanted)

    options = [str(option) for option in context.CLIARGS.get("extra_vars") or ()]
    given = ignored.Inventory(
        sources=_evaluated(scopes[0]["ansible_inventory_sources"]),
        groups=_evaluated(scopes[0]["groups"]),
        names=names,
        names_in_cluster={str(name) for one in scopes if _is_of_cluster(one) for name in one},
        mappings=[_readable(variables, unread.KEYS) for variables in scopes],
        evaluate=evaluate,
        options=options,
        run=_run(options, prefix),
        is_strict=_is_strict(hostvars),
    )
    return list(ignored.findings(given, _specs()[1], definitions.Product(ROOT)))


def _is_of_cluster(variables: Variables) -> bool:
    """False for a host that is in the inventory for another purpose. One that is planned has no name yet."""
    groups = variables.get("group_names", ())
    is_named_by_us = overrides.HOSTS.fullmatch(variables.get("inventory_hostname", "localhost"))
    return bool(is_named_by_us) or any(map(overrides.GROUPS.fullmatch, groups))


def _run(options: list[str], prefix: str) -> arguments.Run:
    variables = {str(name): value for name, value in load_extra_vars(DataLoader()).items()}
    typed = " ".join(option for option in options if not option.startswith("@"))
    playbooks = context.CLIARGS.get("args")  # `ansible` has a host pattern here
    is_ours = isinstance(playbooks, tuple) and all(map(_is_our_playbook, playbooks))
    is_site = is_ours and all(re.search(r"\bsite(\.yml)?$", name) for name in playbooks)
    return arguments.Run(variables, typed, is_ours, prefix, is_site)


def _is_our_playbook(name: str) -> bool:
    return name.startswith("primacy.primacy.") or Path(name).resolve().is_relative_to(ROOT / "playbooks")


def _refusals(found: Iterable[Any], may_differ: list[str], unknown: set[str]) -> list[str]:
    found = list(found)
    for name in sorted(unknown & {one.setting for one in found}):
        Display().warning(
            f"{name} was not compared with the cluster, because it depends on a fact or a role's default."
            " HINT: write its value in the inventory, so that a change is refused."
        )
    return list(changes.refusals(found, {*may_differ, *unknown}))


def _scopes(by_host: Mapping[str, Variables], hostvars: Variables) -> Iterator[Variables]:
    """Yield each host's variables, and with the controller's those of hosts and groups yet to be created."""
    for host, variables in by_host.items():
        yield variables
        if host == "localhost" and (directory := variables.get("inventory_dir")):
            groups = variables["groups"]
            planned = _values(variables, features.VARIABLES)
            for kind, existing in (("host_vars", hostvars), ("group_vars", groups)):
                for path in sorted(Path(directory, kind).glob("*")):
                    if (
                        re.fullmatch(r"(db|app|quorum|mon)\d*|nat(-[a-z])?", path.stem)
                        and path.stem not in existing
                    ):
                        yield planned | _literals(path)


def _literals(path: Path) -> dict[str, Any]:
    """Return the values in a variables file or directory that need neither templating nor a vault."""
    found: dict[str, Any] = {}
    for file in sorted(path.rglob("*")) if path.is_dir() else [path]:
        if file.is_file() and file.suffix in (".yml", ".yaml", ".json", "") and not file.name.startswith("."):
            try:
                values = yaml.safe_load(file.read_bytes())
            except yaml.YAMLError:
                continue  # checked once the host exists
            found |= values if isinstance(values, dict) else {}
    return {name: value for name, value in found.items() if not re.search("{[{%]", str(value))}


def _values(variables: Variables, names: Iterable[str]) -> dict[str, Any]:
    """Return the variables that are defined, except those that depend on facts or on roles' defaults."""
    found = {}
    for name in names:
        try:
            if name in variables:
                found[name] = _evaluated(variables[name])
        except (AnsibleError, UndefinedError) as error:
            if _must_stop_the_run(error):
                raise
    return found


def _readable(variables: Variables, names: Iterable[str]) -> dict[str, Any]:
    """Like `_values`, but a missing vault password or a syntax error is left to whatever needs the value."""
    found: dict[str, Any] = {}
    for name in names:
        with contextlib.suppress(AnsibleError, UndefinedError):
            found |= _values(variables, [name])
    return found


def _must_stop_the_run(error: Exception) -> bool:
    """True for a missing vault password or a syntax error, which Ansible also raises as UndefinedError."""
    marker = type(getattr(error, "source", None)).__name__
    return not isinstance(error, AnsibleError) and marker != "UndefinedMarker"


def _evaluated(value: Any) -> Any:
    """Return a plain copy. Ansible evaluates the templates in a list or mapping only when they are read."""
    if isinstance(value, Undefined):
        return str(value)  # raises UndefinedError
    if isinstance(value, Mapping):
        return {key: _evaluated(item) for key, item in value.items()}
    return [_evaluated(item) for item in value] if isinstance(value, list) else value


@cache
def _specs() -> tuple[dict[str, Any], dict[str, Any]]:
    """Return the specifications of the variables to validate, and of all variables that users can set."""
    validated: dict[str, Any] = {}
    settable = dict(_defaults())
    for path in sorted((ROOT / "roles").glob("*/meta/argument_specs.yml")):
        role = path.parent.parent.name
        entries = _read(f"{role}/meta/argument_specs.yml")["argument_specs"].values()
        options = {name: option for entry in entries for name, option in entry.get("options", {}).items()}
        settable |= options
        validated |= {
            name: option
            for name, option in options.items()
            if role in VALIDATED
            or "choices" in option
            or option.get("type") in ("bool", "int", "float")
            or name.endswith(inventory.NETWORKS)
        }
    return validated, settable


@cache
def _defaults() -> dict[str, Any]:
    files = [*(ROOT / "roles").glob("*/defaults/main.yml"), *(ROOT / "roles").glob("*/defaults/main/*.yml")]
    return {name: value for file in files for name, value in _read(str(file)).items()}


@cache
def _read(name: str) -> dict[str, Any]:
    found: dict[str, Any] = yaml.load((ROOT / "roles" / name).read_text(), Loader=LOADER)  # noqa: S506  # a safe one
    return found


class FilterModule:
    """Ansible's entry point for these filters."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        return {
            "inventory_problems": inventory_problems,
            "role_problems": role_problems,
            "operation_problems": operation_problems,
            "declared_features": declared_features,
            "software_problems": software_problems,
            "unknown_settings": unknown_settings,
            "defined_parts": defined_parts,
            "indirect_values": indirect_values,
            "fixed_settings": fixed_settings,
            "placements": placements,
            "aws_changes": aws_changes,
            "node_changes": node_changes,
            "upgrade_plan": upgrade_plan,
            "generation_problems": generation_problems,
            "names": listed_names,
            "replica_policy": replicas.policy,
            "ssh_public_keys": ssh_keys.declared,
        }
