"""`primacy clone`: writes a copy's inventory, and restores the cluster's backups into it.

Of the source, it reads only the inventory and the backups.
"""

from __future__ import annotations

import json
import os
import shutil
import tempfile
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click
import yaml

from primacy.cli.cluster import operations
from primacy.cli.cluster.connection import Cluster
from primacy.cli.console import consent, hints
from primacy.cli.console.errors import Failure, not_written, reported
from primacy.cli.console.text import note, printable, progress, say
from primacy.cli.playbook.run_ansible import NAME_IT, WITH_COLLECTION, inventory_options, play, render
from primacy.node.backup.restore.staging import script_text
from primacy_base.common.files import write_durably
from primacy_base.common.ownership import Owner, tag_of
from primacy_base.inventory import copies, defaults, definitions, features, indirect
from primacy_base.plan.secrecy import Censor

if TYPE_CHECKING:
    from primacy.controller.copy_routes import Route

RENDER_S = 120.0
PLUGIN = "primacy.primacy.cluster"
CONTROLLER = {"ansible_connection": "local", "ansible_python_interpreter": "{{ ansible_playbook_python }}"}
CONTROLLER |= {"ansible_become": "false"}
MASKING = "group_vars/all/masking.yml"
OF_SOURCE = (*copies.READ, "ec2_owner_id", "primacy_backup_bucket", "primacy_backup_kms_key")
OF_COPY = ("primacy_cluster", "primacy_copy_of", "primacy_region", "primacy_secrets", "primacy_secrets_dir")
GIB = "primacy_data_volume_gib"
MASK_HELP = "Run this SQL script before clients are admitted, also at every refresh."
CHECK_CREDENTIALS = "Check your AWS credentials, and repeat the command."
Values = Mapping[str, Any]
Hide = Callable[[str], str]  # removes the source's secrets from a text


def _scripts(_context: click.Context, _option: click.Parameter, arguments: Sequence[str]) -> dict[str, Path]:
    scripts: dict[str, Path] = {}
    for one in arguments:
        database, _, file = one.partition("=")
        if not database or database in scripts or not Path(file).expanduser().is_file():
            hint = "name each database once, and a file that exists: --mask app=mask.sql"
            raise click.BadParameter(f"cannot use {one!r}; {hint}")
        scripts[database] = Path(file).expanduser()
    return scripts


def _with_date(_context: click.Context, _option: click.Parameter, typed: str) -> str:
    """Return a time such as 3:00 with its date. The plan explains what is wrong with one that is no time."""
    from primacy.node.backup.restore import times

    try:
        time_us = times.parse_past(typed, times.from_seconds(datetime.now(UTC).timestamp()))
    except ValueError:
        return typed

    if warning := times.season_warning(typed, time_us):
        progress(f"WARNING: {warning}")
    return times.show(time_us)


@dataclass(frozen=True, slots=True)
class Options:
    time: str
    mask: Mapping[str, Path]
    inventory_only: bool
    refresh: bool
    yes: bool
    dry_run: bool = False


@click.command(short_help="Create or refresh a copy for staging, from the backups.")
@click.argument("new")
@click.option(
    "--to",
    "time",
    default="",
    metavar="TIME",
    callback=_with_date,
    help="Target time, such as 3:00 or '2 hours ago', in UTC. Default: the archive's end.",
)
@click.option("--mask", multiple=True, metavar="DATABASE=FILE", callback=_scripts, help=MASK_HELP)
@click.option("--directory", type=Path, metavar="PATH", help="For the inventory. Default: beside this one.")
@click.option("--inventory-only", is_flag=True, help="Only write the inventory, so that you can edit it.")
@click.option("--refresh", is_flag=True, help="Delete the copy with its data, and restore it again.")
@consent.dry_run_option
@click.option(
    "-y", "--yes", is_flag=True, help="Confirm --refresh. Without it, only show what would be deleted."
)
@click.pass_obj
def clone(cluster: Cluster, /, new: str, *, directory: Path | None, **options: Any) -> None:
    """Restore this cluster's backups into NEW, a cluster of one node in a VPC of its own.

    The copy has none of this cluster's passwords, names, alert targets and connections, and its pg_cron jobs
    are inactive. Values from Vault or a lookup are left out. If the command is interrupted, run it again.
    """
    if not copies.NAME.fullmatch(new) or new == cluster.name:
        hint = f"Choose up to 40 lowercase letters, digits and hyphens, other than {cluster.name}."
        raise Failure("BadArgument", f"a copy cannot be named {new!r}", hint)

    directory = (directory or _directory_of(cluster.sources[0]).with_name(new)).resolve()
    values = _rendered(cluster.sources, (*OF_SOURCE, *features.VARIABLES))
    files = list(definitions.plain_files(cluster.sources))
    declared = {name: value for name, value in values.items() if name != "ec2_owner_id"}
    hide = Censor(indirect.values(declared, files)).text

    try:
        _clone(cluster, new, directory, values, hide, Options(**options))
    except Failure as failure:
        raise Failure(failure.name, hide(failure.message), hide(failure.hint)) from None


def _clone(
    cluster: Cluster, new: str, directory: Path, values: dict[str, Any], hide: Hide, options: Options
) -> None:
    """Every refusal comes before the deletion, so that a refresh that cannot work leaves the old copy."""
    operations.require(cluster, "clone", features.declared(values))
    values[GIB] = max(int(values[GIB]), _largest_volume_gib(cluster))

    has_inventory = directory.is_dir() and any(directory.iterdir())
    if has_inventory:
        copy = _existing(directory, new, cluster.name)
    elif options.refresh:
        raise Failure("NotACopy", f"there is no inventory {directory}", "Omit --refresh, or use --directory.")
    else:
        copy = values | {"primacy_cluster": new, "primacy_secrets_dir": directory / ".secrets"}

    secrets = Path(copy["primacy_secrets_dir"]).expanduser()
    if (secrets / "system-identifier").exists() and not options.refresh:
        hint = "To replace its data, or after a failure in the last steps, add --refresh."
        raise Failure("RestoreRefused", f"the copy {new} already has data", hint)

    masking = _masking(directory, copy, options.mask)
    volumes, restore, version = _plan(cluster, values, copy, options.time, has_inventory=has_inventory)
    changes = {"postgresql_version": int(version)} if version else {}
    routes = _added_routes(copy) if options.refresh else []
    if not _may_proceed(new, directory, volumes, options):
        return

    # Before the restore, which reads the masking from the inventory.
    try:
        if not has_inventory:
            _inherit(cluster, new, directory, values, masking, changes, continues=not options.inventory_only)
        elif options.mask:
            write_durably(directory / MASKING, _yaml({"restore_masking": masking}), mode=0o644)
    except OSError as error:
        raise not_written(directory, error, "Name another place with --directory.") from None
    if options.inventory_only:
        click.echo(printable(f"Edit {directory}, then run this command without --inventory-only."))
        return

    if options.refresh:
        _delete(directory, copy, volumes, secrets, routes)
    progress(f"Restoring {cluster.name} into {new}")
    play("restore", [str(directory)], "-e", json.dumps(restore), say=say, hide=hide)
    _restore_routes(copy, secrets)
    _say_how_to_connect(cluster.name, new, directory, copy)


def _may_proceed(new: str, directory: Path, volumes: Sequence[str], options: Options) -> bool:
    """False in a dry run. Raises Failure if a refresh is not confirmed."""
    deletion = f"the instances of {new} would be terminated, and its data deleted: {', '.join(volumes)}"
    if options.dry_run:
        say(f"First, {deletion}." if options.refresh else f"The inventory of {new} would be {directory}.")
        say(consent.NOTHING_CHANGED)
        return False
    if options.refresh and not options.yes:
        raise Failure("NotConfirmed", deletion, "Confirm that with --yes.")
    return True


def _say_how_to_connect(source: str, new: str, directory: Path, copy: Values) -> None:
    say(f"{new} is a copy of {source}. `primacy {hints.options([str(directory)])} psql` connects to it.")
    if address := _node_address(copy):
        say(f"From a peered VPC, use the host {address} instead (docs/how-to/staging.md#connect-to-a-copy).")


def _inherit(
    cluster: Cluster,
    new: str,
    directory: Path,
    values: Values,
    masking: Values,
    changes: Values,
    *,
    continues: bool,
) -> None:
    """Write the copy's inventory, and name the settings that it lacks."""
    inheritance = copies.inherited(values, indirect.Plain(definitions.plain_files(cluster.sources)))
    settings = copies.settings(new, cluster.name, values) | inheritance.kept | dict(changes)
    _write_inventory(directory, settings, cluster.sources, masking)
    if inheritance.indirect:
        say(f"Left out, because they may come from Vault or a lookup: {', '.join(inheritance.indirect)}")
    if inheritance.outside:
        say(
            "Left out, because they may hold a secret or name another system:"
            f" {', '.join(inheritance.outside)}"
        )

    needed = ", ".join(name for name in copies.NEEDED if name in inheritance.indirect)
    if needed and continues:
        hint = f"Add them to {directory / 'group_vars/all'}, encrypted if you like, and repeat the command."
        raise Failure("NotConfigured", f"the copy needs settings that were left out: {needed}", hint)


def _added_routes(copy: Values) -> list[Route]:
    """Return and name the routes to other networks, such as a peering's, that a refresh would delete."""
    from primacy.controller import aws, copy_routes  # slow to import

    with reported(), aws.failing_as("AwsCallFailed", CHECK_CREDENTIALS):
        routes = copy_routes.added(aws.client("ec2", copy["primacy_region"]), str(copy["primacy_cluster"]))
    for route in routes:
        note(f"the route {route} is deleted with its table, and created again after the restore")
    return routes


def _restore_routes(copy: Values, secrets: Path) -> None:
    from primacy.controller import aws, copy_routes  # slow to import

    hint = f"The copy is complete. Create the routes in {secrets / copy_routes.FILE} yourself."
    with reported(), aws.failing_as("AwsCallFailed", hint):
        ec2 = aws.client("ec2", copy["primacy_region"])
        for sentence in copy_routes.restore(ec2, str(copy["primacy_cluster"]), secrets):
            note(sentence)


def _node_address(copy: Values) -> str:
    """Return the private address of the copy's node. Unlike a virtual IP, it crosses a peering."""
    from primacy.controller import aws, read_cluster  # slow to import

    with reported(), aws.failing_as("AwsCallFailed", "The copy is complete. Check your AWS credentials."):
        instances = read_cluster.instances(
            aws.client("ec2", copy["primacy_region"]), str(copy["primacy_cluster"])
        )
    return ",".join(one["PrivateIpAddress"] for one in instances if tag_of(one, "primacy:role") == "db")


def _largest_volume_gib(cluster: Cluster) -> int:
    """Storage autoscaling grows the volumes beyond the inventory's size."""
    from primacy.controller import data_volumes  # slow to import

    with reported():
        return int(str(data_volumes.main("size", cluster.region, cluster=cluster.name)))


def _existing(directory: Path, new: str, source: str) -> dict[str, Any]:
    copy = _rendered([str(directory)], (*OF_COPY, GIB, "postgresql_version", "restore_masking"))
    if str(copy.get("primacy_cluster")) != new or str(copy.get("primacy_copy_of")) != source:
        message = f"{directory} is not the inventory of {new} with primacy_copy_of: {source}"
        raise Failure("NotACopy", message, "Choose another name, or another --directory.")
    return copy


def _masking(directory: Path, copy: Values, scripts: Mapping[str, Path]) -> dict[str, str]:
    """Return the scripts by database, relative to the inventory. A refresh never drops one."""
    added = {name: os.path.relpath(file.resolve(), directory) for name, file in scripts.items()}
    masking = dict(copy.get("restore_masking") or {}) | added

    for database, file in masking.items():
        path = (directory / file).resolve()
        if not (path.is_file() and os.access(path, os.R_OK)):
            hint = f"Name it with --mask, or remove it from {directory / MASKING}."
            raise Failure("BadArgument", f"the masking script {file} of {database} cannot be read", hint)
        if problem := script_text.problem_in(path.read_bytes().decode(errors="surrogateescape")):
            message = f"the masking script {path} cannot run: {problem.why}"
            raise Failure("BadArgument", message, problem.remedy)
    return masking


def _plan(
    cluster: Cluster, values: Values, copy: Values, time: str, *, has_inventory: bool
) -> tuple[list[str], dict[str, object], str]:
    """Return the copy's data volumes, restore.yml's arguments, and the major version if it is another.

    Refuses before anything is deleted.
    """
    from primacy.controller import aws, plan_restore  # slow to import
    from primacy.controller import copies as in_aws

    new = str(copy["primacy_cluster"])
    region = copy["primacy_region"]
    generation = cluster.nodes[0].generation
    bucket = defaults.setting(values, "primacy_backup_bucket")
    if bucket == "create":
        bucket = Owner(cluster.name, cluster.region).bucket(values["ec2_owner_id"])

    with reported(), aws.failing_as("AwsCallFailed", CHECK_CREDENTIALS):
        volumes = in_aws.data_volumes(aws.client("ec2", region), new, cluster.name)
        where = {
            "region": region,
            "buckets": [bucket],
            "cluster": cluster.name,
            "usual_generation": generation,
        }
        version = str(defaults.setting(copy, "postgresql_version"))
        required = version if has_inventory else ""
        preview: Any = plan_restore.main("preview", **where, typed={"time": time}, major_version=required)
    if preview["refused"]:
        message, _, hint = preview["refused"].partition(". HINT: ")
        if preview.get("in_partner"):
            hint += f" For a copy, run `primacy -i PARTNER_INVENTORY clone {new} --to {time}`."
        raise Failure("RestoreRefused", message.replace("restore_to=", "--to "), hint)

    progress(preview["answer"]["summary"])
    if int(copy[GIB]) < values[GIB]:
        note(f"the data may not fit: {GIB} of {new} is {copy[GIB]}, and the source has {values[GIB]} GiB")

    arguments = {
        "restore_cluster": cluster.name,
        "restore_generation": preview["answer"].get("generation", generation),
        "restore_bucket": bucket,
        "restore_kms_key": values.get("primacy_backup_kms_key") or "",
        "restore_to": time and preview["answer"]["target"]["time"],  # a relative time would move meanwhile
    }
    planned = preview["answer"].get("major_version", version)
    return volumes, arguments, "" if planned == version else planned


def _delete(
    directory: Path, copy: Values, volumes: Sequence[str], secrets: Path, routes: Sequence[Route]
) -> None:
    """Tear the copy down. Its passwords and its CA stay, unless they are in Secrets Manager."""
    from primacy.controller import copy_routes  # slow to import

    copy_routes.remember(secrets, routes)  # first, because the teardown deletes their tables

    progress(f"Deleting {copy['primacy_cluster']}")
    request = {
        "teardown_confirm": str(copy["primacy_cluster"]),
        "teardown_data_volumes": volumes,
        "teardown_final_snapshot": False,
        "teardown_secrets": copy.get("primacy_secrets") == "secrets-manager",
    }
    play("teardown", [str(directory)], "-e", json.dumps(request))

    # Last: while these records exist, only --refresh continues, and it repeats the teardown.
    shutil.rmtree(secrets / "generations", ignore_errors=True)
    for record in ("adopting", "system-identifier"):
        (secrets / record).unlink(missing_ok=True)


def _write_inventory(directory: Path, settings: Values, sources: Sequence[str], masking: Values) -> None:
    """Write all files or none, so that an interruption cannot lose the masking."""
    written: dict[str, Any] = {}
    for file in definitions.variables_files(sources):
        if file.entity == "all":
            written |= file.values

    lookup = _plugin_configuration(sources)
    guard = {"api_networks": lookup["api_networks"]} if "api_networks" in lookup else {}

    files = {
        "aws_ec2.yml": _yaml({"plugin": PLUGIN, **guard}),
        "controller.yml": _yaml({"all": {"hosts": {"localhost": CONTROLLER}}}, has_templates=True),
        "group_vars/all/cluster.yml": _yaml(settings),
        "group_vars/all/connection.yml": _yaml(copies.connection(written), has_templates=True),
        MASKING: _yaml({"restore_masking": masking}),
    }

    with tempfile.TemporaryDirectory(prefix=".", dir=directory.parent) as place:
        (Path(place) / "new/group_vars/all").mkdir(parents=True)
        for name, text in files.items():
            Path(place, "new", name).write_text(text)
        Path(place, "new").rename(directory)
    progress(f"Wrote {directory}")


def _plugin_configuration(sources: Sequence[str]) -> Values:
    """Return the source's configuration of our inventory plugin; empty if it has none."""
    for source in sources:
        for file in _directory_of(source).glob("*.y*ml"):
            text = file.read_text()
            if f"plugin: {PLUGIN}" in text:
                return dict(yaml.safe_load(text))
    return {}


def _yaml(values: Values, *, has_templates: bool = False) -> str:
    def text(dumper: yaml.SafeDumper, value: str) -> yaml.Node:
        is_literal = not has_templates and any(mark in value for mark in ("{{", "{%", "{#"))
        return dumper.represent_scalar("!unsafe" if is_literal else "tag:yaml.org,2002:str", value)

    dumper: Any = type("Dumper", (yaml.SafeDumper,), {})
    dumper.add_representer(str, text)
    dumper.add_representer(copies.Template, yaml.SafeDumper.represent_str)
    return str(yaml.dump(dict(values), Dumper=dumper, explicit_start=True, sort_keys=False, width=500))


def _rendered(sources: Sequence[str], names: Sequence[str]) -> dict[str, Any]:
    """Return these variables of the first node, or of the controller while there is none."""
    lenient = [name for name in names if name in copies.MAY_BE_UNDEFINED]
    strict = [name for name in names if name not in lenient]
    statements = (
        "{% set host = hostvars[(groups.db | default([]) | sort + ['localhost']) | first] %}"
        f"{{% set names = {strict} | select('in', host) | list %}}"
    )
    args = ("localhost", *WITH_COLLECTION, *inventory_options(sources))
    parts = f"host | primacy.primacy.defined_parts({lenient})"
    expression = f"dict(names | zip(names | map('extract', host))) | combine({parts})"

    values, output = render(statements, expression, args, {}, RENDER_S)
    if values is None:
        message = f"Ansible could not read {', '.join(sources)}:\n{output.strip()[-1500:]}"
        raise Failure("InventoryUnreadable", message, NAME_IT)
    return dict(values)


def _directory_of(source: str) -> Path:
    path = Path(source).resolve()
    return path if path.is_dir() else path.parent
