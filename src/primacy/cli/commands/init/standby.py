"""`primacy init --standby-of`: copies an inventory for a second region, and names each in the other.

The copy keeps the user's files, templates and vaults, so both clusters have the same version, extensions,
roles and databases. Ansible reads it before either inventory is written.
"""

from __future__ import annotations

import os
import shlex
import shutil
import tempfile
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from ipaddress import IPv4Network
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import click

from primacy.cli.cluster import inventory_files
from primacy.cli.commands.init import editing, files, network
from primacy.cli.console import consent
from primacy.cli.console.errors import Failure, not_written
from primacy.cli.console.text import note
from primacy_base.common.files import write_durably
from primacy_base.inventory import (
    Refused,
    aliases,
    copies,
    defaults,
    definitions,
    features,
    matrix,
    partner,
    partner_place,
    standby,
)

Values = Mapping[str, Any]
REQUIRED = ("primacy_cluster", "primacy_region", "primacy_vpc_cidr", "primacy_secrets_dir")
ANY_TYPE = "t3.medium"  # for the choice of zones, if the inventory leaves the types to the roles
COMMENT = "The second region (docs/how-to/second-region.md)."
# They may depend on a role's default or a fact, so they are read as they are written.
AS_WRITTEN = ("postgresql_settings", "postgresql_roles", "postgresql_iam_logins", "primacy_endpoints")
RENDERED = tuple(name for name in (*standby.READ, *features.VARIABLES) if name not in AS_WRITTEN)


@dataclass(frozen=True, slots=True)
class First:
    """The cluster that has the data."""

    directory: Path
    written: Values
    values: Values

    @property
    def name(self) -> str:
        return str(self.values["primacy_cluster"])

    @property
    def region(self) -> str:
        return str(self.values["primacy_region"])

    @property
    def secrets_dir(self) -> Path:
        return Path(self.values["primacy_secrets_dir"]).expanduser().resolve()


def init(
    name: str, source: Path, directory: Path | None, options: SimpleNamespace, *, is_dry_run: bool
) -> None:
    """Write the standby cluster's inventory, and then the first one's. A repetition completes the second."""
    first = _read(source)
    directory = directory or Path(os.path.relpath(source.resolve().with_name(name)))
    _require_room(first, name, options.region, directory)
    written = partner_place.written([str(directory)]) if directory.is_dir() else {}
    witness = written.get("primacy_witness_region") or _witness(first, options)

    of_first = _pair_settings(first, source, directory, {"cluster": name, "region": options.region}, witness)
    of_first = _with_secrets(of_first, first, source, directory.resolve() / ".secrets")
    _require_possible({**first.values, **of_first}, source)
    edits = _edits(source, of_first, ())

    settings = {} if written else _settings(first, name, directory, options, witness)
    if is_dry_run:
        _describe(directory, settings, source, of_first)
        return

    if not written:
        _write_copy(first, directory, settings)
    try:
        for file, text in edits.items():
            write_durably(
                file.resolve(), text.encode(errors="surrogateescape"), mode=file.stat().st_mode & 0o777
            )
    except OSError as error:
        raise not_written(source, error, "Make it writable, and repeat the command.") from None

    _note_differences(first, name, directory, settings)
    click.echo(f"Wrote {directory}, and named it in {source}. The witness region is {witness}. Next:\n")
    place = shlex.quote(str(directory))
    click.echo(f"    primacy -i {place} plan\n    primacy -i {place} apply    # builds both clusters")


def _read(source: Path) -> First:
    written = partner_place.written([str(source)])
    values = {name: written[name] for name in AS_WRITTEN if name in written}
    values |= inventory_files.variables([str(source)], RENDERED)
    for name in REQUIRED:
        if not values.get(name):
            hint = "Name the directory of a cluster's inventory, as `primacy init` writes it."
            raise Failure("NotConfigured", f"{source} has no {name}", hint)
    if "primacy_endpoints" in values:
        values["primacy_endpoints"] = _endpoints(source, written)
    return First(source, written, values)


def _endpoints(source: Path, written: Values) -> Any:
    """Render the endpoints, whose ports are often the roles' defaults."""
    missing = (name for name in ("postgresql_port", "primacy_pool_port") if name not in written)
    extra = [word for name in missing for word in ("-e", f'{{"{name}": {defaults.literals()[name]}}}')]
    return inventory_files.variables([str(source)], ["primacy_endpoints"], extra)["primacy_endpoints"]


def _require_room(first: First, name: str, region: str, directory: Path) -> None:
    """Refuse a name, region or directory that is taken, unless an earlier run of this command took it."""
    if region == first.region:
        raise Failure("BadArgument", f"{first.name} is in {region} too", "Choose another --region.")
    if name == first.name:
        raise Failure("BadArgument", f"both clusters would be called '{name}'", "Choose another name.")
    if first.values.get("primacy_copy_of"):
        raise Failure("PartnerRefused", f"{first.name} is a copy for staging", "Name its source instead.")

    named = first.values.get("primacy_partner") or {}
    if named and (named.get("cluster"), named.get("region")) != (name, region):
        message = f"{first.name} already has the partner {named.get('cluster')} in {named.get('region')}"
        raise Failure("PartnerRefused", message, "End that pair first: docs/how-to/second-region.md#detach")
    if directory.resolve().is_relative_to(first.directory.resolve()):
        hint = "Name a directory outside it with --directory."
        raise Failure("CannotWrite", f"Ansible would read {directory} as part of {first.directory}", hint)

    if not directory.exists() or (directory.is_dir() and not any(directory.iterdir())):
        return
    there = partner_place.written([str(directory)])
    found = (there.get("primacy_cluster"), there.get("primacy_region"))
    if found != (name, region) or partner_place.named([str(directory)]).get("first") != first.name:
        raise Failure("CannotWrite", f"{directory} already exists", "Name a new directory with --directory.")
    note(f"{directory} exists already, and stays as it is")


def _witness(first: First, options: SimpleNamespace) -> str:
    chosen = options.witness_region or first.values.get("primacy_witness_region")
    if not (chosen := chosen or standby.witness_region(first.region, options.region)):
        hint = "Add --witness-region with a region or none (docs/concepts/regions.md#without-a-witness)."
        raise Failure("BadArgument", f"no third region is known near {first.region}", hint)
    return str(chosen)


def _pair_settings(first: First, own: Path, other: Path, named: Values, witness: str) -> dict[str, Any]:
    """Return the settings with which the inventory `own` names the cluster of `other`."""
    place = {"inventory": os.path.relpath(other.resolve(), own.resolve()), "first": first.name}
    via = {key: one for key, one in (first.values.get("primacy_partner") or {}).items() if key == "via"}
    return {"primacy_partner": {**named, **place, **via}, "primacy_witness_region": witness}


def _with_secrets(settings: Values, first: First, own: Path, secrets: Path) -> dict[str, Any]:
    """Add the partner's secrets directory, relative to the inventory if it lies in one of the two."""
    if first.values.get("primacy_secrets") == "secrets-manager":
        return dict(settings)
    other = (own.resolve() / settings["primacy_partner"]["inventory"]).resolve()
    relative = f"{{{{ inventory_dir }}}}/{os.path.relpath(secrets, own.resolve())}"
    path = relative if secrets.is_relative_to(other) else str(secrets)
    return {**settings, "primacy_partner": {**settings["primacy_partner"], "secrets_dir": path}}


def _require_possible(values: Values, source: Path) -> None:
    """Raise the refusal with which `primacy apply` would begin."""
    named = {key: one for key, one in values["primacy_partner"].items() if key != "secrets_dir"}
    try:
        partner.check({**values, "primacy_partner": named, "postgresql_settings": _settings_of(values)})
        for refused in matrix.conflicts(features.declared(values)):
            raise refused
    except Refused as refused:
        hint = refused.hint[:1].upper() + refused.hint[1:]
        raise Failure(refused.name, f"{source}: {refused.message.removesuffix('.')}", hint) from None


def _settings_of(values: Values) -> Values:
    written = values.get("postgresql_settings")
    return written if isinstance(written, dict) else {}


def _settings(
    first: First, name: str, directory: Path, options: SimpleNamespace, witness: str
) -> dict[str, Any]:
    """Return the settings in which the copy differs."""
    values = first.values
    if features.is_true(defaults.setting(values, "primacy_backup")):
        files.require_bucket_name(name, options.region)

    settings: dict[str, Any] = {"primacy_cluster": name, "primacy_region": options.region}
    types = dict(values.get("primacy_instance_types") or {})
    if options.instance_type:
        settings["primacy_instance_types"] = types = types | {"db": options.instance_type}
    has_nat = not options.subnets and defaults.setting(values, "primacy_egress") == "nat-instances"
    needed = [types[role] for role in ("db", "nat")[: 1 + has_nat] if role in types] or [ANY_TYPE]
    settings |= _addresses(first, name, options, needed)

    if options.alerts:
        copied = {"primacy_monitoring": defaults.setting(values, "primacy_monitoring")}
        settings |= files.of_alerts(files.alert_targets(options.alerts), copied | settings)
    settings |= _connection(first, options.region)

    named = {"cluster": first.name, "region": first.region}
    of_pair = _pair_settings(first, directory, first.directory, named, witness)
    return settings | _with_secrets(of_pair, first, directory, first.secrets_dir)


def _addresses(first: First, name: str, options: SimpleNamespace, types: list[str]) -> dict[str, Any]:
    theirs = standby.own_networks(first.values)
    in_their_region = [] if options.zones else network.around_partner(first.region, first.name)
    region, found = network.choose(name, options, types, [*theirs, *in_their_region])

    cidr = found["primacy_vpc_cidr"]
    if used := next(filter(IPv4Network(cidr).overlaps, theirs), None):
        hint = "VPC peering needs distinct networks. Choose another --cidr or --vpc."
        raise Failure("PartnerRefused", f"{cidr} overlaps {used} of {first.name}", hint)
    if len(found["primacy_azs"]) < min(2, len(first.values.get("primacy_azs") or ())):
        hint = "Name zones or subnets in three zones, or choose another --instance-type."
        raise Failure("BadArgument", f"all nodes would be in {found['primacy_azs'][0]}", hint)

    if egress := found.pop("primacy_egress", None):
        old_name = aliases.SETTINGS["primacy_egress"]  # the copied files must not have both
        found[old_name if old_name in first.written else "primacy_egress"] = egress
    vips = network.virtual_ips(region, cidr, len(standby.virtual_ips(first.values)))
    return standby.changed(first.values, options.region, found, vips)


def _connection(first: First, region: str) -> dict[str, Any]:
    """Return the settings for SSH and AWS's endpoints that would lead to the first cluster."""
    written = first.written
    wanted = copies.connection(written)
    found = {name: wanted[name] for name in ("primacy_secrets_dir", "ansible_ssh_common_args")}
    found["ansible_ssh_common_args"] = str(found["ansible_ssh_common_args"]).replace(first.region, region)
    if isinstance(urls := written.get("primacy_endpoint_urls"), dict):
        ours = {key: url for key, url in urls.items() if "vpce-" not in url}
        moved = {key: url.replace(first.region, region) for key, url in ours.items()}
        found["primacy_endpoint_urls"] = moved
    return {name: value for name, value in found.items() if value != written.get(name)}


def _edits(directory: Path, settings: Values, removed: Collection[str]) -> dict[Path, str]:
    """Return the new text of each file that changes. A setting that none has joins primacy_cluster's."""
    paths = list(definitions.variables_paths([str(directory)]))
    texts = {path: path.read_bytes().decode(errors="surrogateescape") for path, _, _ in paths}
    of_all = {path: editing.names_in(texts[path]) for path, entity, _ in paths if entity == "all"}
    main = next((path for path, names in of_all.items() if "primacy_cluster" in names), None)
    if main is None:
        hint = "Move primacy_cluster into an unencrypted YAML file in group_vars/all, and repeat the command."
        raise Failure("NotConfigured", "no file with primacy_cluster can be edited", hint)

    edited = {path: editing.edited(text, settings, removed) for path, text in texts.items()}
    defined = set().union(*of_all.values())
    added = {name: value for name, value in settings.items() if name not in defined}
    edited[main] = editing.extended(edited[main], added, COMMENT)
    return {path: text for path, text in edited.items() if text != texts[path]}


def _write_copy(first: First, directory: Path, settings: Values) -> None:
    """Write the whole inventory or nothing. The rename fails if the directory has any content by then."""

    def unwanted(parent: str, names: list[str]) -> list[str]:
        is_top = Path(parent) == first.directory
        return [
            name
            for name in names
            if (is_top and (name.startswith(".") or name == "secrets"))
            or Path(parent, name).resolve() == first.secrets_dir
        ]

    removed = {*standby.OF_PLACE, *standby.left_out(first.values)} - settings.keys()
    try:
        directory.parent.mkdir(parents=True, exist_ok=True)
        # Beside its final place, so that relative paths lead where they will.
        new = Path(tempfile.mkdtemp(prefix=".primacy-init-", dir=directory.parent))
        try:
            shutil.copytree(first.directory, new, ignore=unwanted, dirs_exist_ok=True)
            for file, text in _edits(new, settings, removed).items():
                write_durably(file, text.encode(errors="surrogateescape"), like=file)
            _verify(first, new, settings, removed)
            new.rename(directory)
        finally:
            shutil.rmtree(new, ignore_errors=True)
    except OSError as error:
        raise not_written(directory, error, "Name a new directory with --directory.") from None


def _verify(first: First, new: Path, settings: Values, removed: Collection[str]) -> None:
    """Have Ansible read the copy: a setting in a vault or a hosts file was not edited, and may prevail."""
    found = inventory_files.variables([str(new)], RENDERED)
    literal = {name: one for name, one in settings.items() if name in RENDERED and "{{" not in str(one)}
    wrong = {name for name, one in literal.items() if found.get(name) != one} | (found.keys() & set(removed))
    if Path(found["primacy_secrets_dir"]).resolve() != new.resolve() / ".secrets":
        wrong.add("primacy_secrets_dir")
    if wrong:
        message = f"the copy would keep these settings of {first.name}: {', '.join(sorted(wrong))}"
        hint = "Move them into an unencrypted YAML file in group_vars/all, and repeat the command."
        raise Failure("NotConfigured", message, f"{consent.NOTHING_CHANGED} {hint}")


def _describe(directory: Path, settings: Values, source: Path, of_first: Values) -> None:
    for what, values in ((f"copy {source} to {directory}, with", settings), (f"set in {source}", of_first)):
        if values:
            lines = "\n".join(editing.line_of(name, value) for name, value in values.items())
            click.echo(f"Would {what}:\n\n{lines}\n")
    click.echo(consent.NOTHING_CHANGED)


def _note_differences(first: First, name: str, directory: Path, settings: Values) -> None:
    if not settings:
        return
    if left_out := standby.left_out(first.values):
        note(f"{name} lacks these settings, which name resources of {first.name}: {', '.join(left_out)}")
    if "primacy_kms_key" in settings:
        note(f"{name} creates a KMS key of its own; set primacy_kms_key to use one of yours")
    if settings.get("primacy_sns_topic") == "create" and "primacy_sns_subscriptions" not in settings:
        note(f"{name} creates an SNS topic of its own; list its subscribers in primacy_sns_subscriptions")
    if first.values.get("primacy_client_cidrs"):
        cidr = settings["primacy_vpc_cidr"]
        note(f"{first.name} admits clients from the second region only if primacy_client_cidrs has {cidr}")

    copied = {key: one for key, one in partner_place.written([str(directory)]).items() if key not in settings}
    if bound := list(standby.still_bound(copied, first.values)):
        note(f"check these settings in {directory}, which seem to be for {first.region}: {', '.join(bound)}")
