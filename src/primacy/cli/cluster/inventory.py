"""Reads the hosts and their SSH settings from the inventory.

The settings are Jinja templates and the hosts come from EC2, so Ansible renders them. That takes seconds,
so the result is cached. It lasts a day, while its inputs are unchanged and EC2 lists the same instances.
If the inputs cannot be traced, or EC2 does not answer, it lasts a minute.
"""

from __future__ import annotations

import contextlib
import os
import re
import shlex
import time
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import Any

from primacy.cli.cluster import cache, inputs, listing
from primacy.cli.console import hints
from primacy.cli.console.errors import Failure, InventoryUnreadable
from primacy.cli.console.text import note
from primacy.cli.playbook.run_ansible import (
    NAME_IT,
    NO_ANSWER,
    WITH_COLLECTION,
    collection,
    inventory_failure,
    inventory_options,
    names_inventory,
    no_inventory,
    render,
    setup_failure,
)
from primacy_base.common.ownership import BEHIND
from primacy_base.inventory import access, defaults, identity, storage, zones

FRESH_S = 60.0
LASTS_S = 86400.0  # bounds the effect of an input that `inputs` misses, and renews the plugin's last listing
RENDER_TIMEOUT_S = 120.0
RENDER_AGAIN_TIMEOUT_S = 20.0  # shorter, because the last result can stand in
SETTINGS = (  # without the roles' defaults
    *("primacy_maintenance_window", "cluster_secrets_renew_days", "primacy_auto_replace"),
    *("primacy_lose_unlogged_rows", "update_lose_logical_slots", "primacy_reader_balancer"),
    *("primacy_auto_replace_after_min", "primacy_secrets", "primacy_iam_prefix", "primacy_tags"),
    *("primacy_move_in", "primacy_storage"),
)
VARIABLES = (
    *SETTINGS,
    *listing.VARIABLES,
    *("primacy_cluster", "primacy_region", "primacy_secrets_dir", "primacy_role", "primacy_az"),
    *("primacy_instance", "ec2_state", "group_names", "ansible_host", "ansible_port", "ansible_user"),
    *("ansible_ssh_private_key_file", "ansible_private_key_file", "ansible_ssh_common_args"),
    *("ansible_ssh_extra_args", "ansible_host_key_checking", "ansible_ssh_timeout", "postgresql_port"),
    *("primacy_private_ip", "primacy_avoid_azs", "primacy_tunnel", "primacy__inventory_error"),
    *("primacy_store_table", "primacy_ssh_public_keys", "ec2_tags", "ansible_inventory_sources"),
)
FIND_HOSTS = (
    "{% set found = {} %}{% for host in groups.all if host != 'localhost' %}{% set values = {} %}"
    f"{{% for name in {list(VARIABLES)} if name in hostvars[host] %}}"
    "{% set _ = values.update({name: hostvars[host][name]}) %}{% endfor %}"
    "{% set _ = found.update({host: values}) %}{% endfor %}"
)
NO_NODES = (
    "`primacy apply` builds the cluster. If it exists, `primacy list` shows its name and region: compare"
    " them with the inventory's, and check -i and the AWS account."
)


@dataclass(frozen=True, slots=True)
class Host:
    """A host of the inventory."""

    name: str
    group: str
    instance_id: str
    address: str
    state: str  # as EC2 reported it when the inventory was read; empty in a static inventory
    ssh_arguments: tuple[str, ...]
    connect_timeout_s: float
    postgres_port: int = field(default_factory=lambda: defaults.literals()["postgresql_port"])
    generation: int = 1
    private_ip: str = ""
    az: str = ""
    is_avoided: bool = False  # its zone is in primacy_avoid_azs
    on_instance_store: bool = False  # by its tag, which no edit of the inventory changes
    public_keys: object = field(default=None, compare=False)  # its primacy_ssh_public_keys, as written
    behind: tuple[str, ...] = field(default=(), compare=False)  # the parts that `apply --only` did not bring

    @property
    def is_off(self) -> bool:
        return self.state in ("stopping", "stopped")

    @property
    def is_replica(self) -> bool:
        return self.group == "db" and re.fullmatch(r"read\d+", self.name) is not None

    @property
    def needs_a_start(self) -> bool:
        """True if it is off and should run. Read replicas and retired nodes may be off."""
        return self.is_off and not self.is_replica and self.group != "db_retired"


@dataclass(frozen=True, slots=True)
class Inventory:
    """A rendered inventory."""

    name: str
    region: str
    secrets_dir: Path
    hosts: tuple[Host, ...]
    store_table: str = field(default_factory=lambda: defaults.literals()["primacy_store_table"])
    sources: tuple[str, ...] = ()  # as Ansible found them
    settings: Mapping[str, Any] = field(default_factory=dict)
    avoided_azs: tuple[str, ...] = ()
    outage: str = ""  # the plugin's error, if EC2 did not answer and the hosts are those listed last

    def require_current(self) -> None:
        """Raise InventoryUnreadable if the hosts are only those that EC2 listed last."""
        if self.outage:
            raise InventoryUnreadable.parse(self.outage)

    @property
    def has_next_generation(self) -> bool:
        return any(host.group == "db_next" for host in self.hosts)

    def of_next_generation(self) -> Inventory:
        """Return the same inventory with the next generation's nodes as the database nodes."""
        groups = {"db": "db_previous", "db_next": "db"}
        return replace(self, hosts=tuple(replace(h, group=groups.get(h.group, h.group)) for h in self.hosts))


def read(sources: Sequence[str]) -> Inventory:
    """Return the inventory, from the cache if that is right. Without `sources`, Ansible's default applies."""
    kept = cache.load(_cache(sources))
    last_read = _parsed(kept)
    if last_read and _is_current(sources, kept, last_read):
        _fetch_secrets(last_read)
        return last_read

    began = time.time()
    try:
        variables = _render(sources, RENDER_AGAIN_TIMEOUT_S if last_read else RENDER_TIMEOUT_S)
    except InventoryUnreadable as unreadable:
        if last_read is None:
            is_silence = unreadable.name == "ClusterUnreadable" or NO_ANSWER in unreadable.message
            unreadable.hint += hints.if_lost(sources) if is_silence else ""
            raise
        note("could not read the inventory; using the hosts last read")
        return last_read  # EC2's API may be down just when an operator needs the nodes
    try:
        inventory = parse(variables)
    except Failure as failure:
        if failure.name == "NoDatabaseNodes":
            forget(sources)
            failure.hint += hints.if_lost(sources)
        raise
    _fetch_secrets(inventory)
    if inventory.outage:
        note(Failure.parse(inventory.outage).message)
        return inventory
    found = inputs.of(inventory.sources, inventory.secrets_dir, collection())
    digest = found.digest()
    kept = {"files": _stamps(inventory.sources), "hosts": variables, "inputs": asdict(found)}
    kept |= {"rendered_at": began, "environment": found.environment()}
    cache.store(_cache(sources), kept | {"digest": "" if found.changed_since(began) else digest})
    return inventory


def cached(sources: Sequence[str]) -> Inventory | None:
    """Return the inventory as it was last read, however long ago, unless its files have changed since."""
    return _parsed(cache.load(_cache(sources)))


def fingerprint(sources: Sequence[str]) -> str:
    """Return a digest of the hosts last read, their inputs and the secrets; empty if that is not all."""
    kept = cache.load(_cache(sources))
    if not (inventory := _parsed(kept)) or not _has_same_inputs(kept) or not kept["inputs"]["is_traceable"]:
        return ""
    if inventory.secrets_dir == Path():  # the inventory leaves it to a role
        return ""
    rendering = (kept["rendered_at"], kept["hosts"], kept["digest"])
    return cache.digest(rendering, [Path(os.path.realpath(inventory.secrets_dir))])  # `dsn` prints that path


def beside(sources: Sequence[str], suffix: str) -> Path:
    """Return a further file of the cache for this inventory."""
    return _cache(sources).with_suffix(suffix)


def expire(sources: Sequence[str]) -> None:
    """Make the next reading use the cache only if that is proven right, or if Ansible fails."""
    with contextlib.suppress(OSError):
        os.utime(_cache(sources), (time.time() - FRESH_S,) * 2)


def forget(sources: Sequence[str]) -> None:
    """Make the next reading ask EC2, after instances or their tags have changed."""
    with contextlib.suppress(OSError):
        _cache(sources).unlink()


def last_primary(sources: Sequence[str]) -> str:
    """Return the node that a command last found to be the primary, or ""."""
    try:
        return beside(sources, ".primary").read_text(errors="replace")
    except OSError:
        return ""


def remember_primary(sources: Sequence[str], name: str) -> None:
    """Record the primary beside the cached inventory, if there is one."""
    with contextlib.suppress(OSError):
        if (file := _cache(sources)).exists():
            file.with_suffix(".primary").write_text(name)


def parse(variables: Mapping[str, Mapping[str, Any]]) -> Inventory:
    """Build the inventory from each host's rendered variables. Refuses what is another cluster's."""
    for refused in identity.refusals(variables):
        raise Failure.parse(str(refused))
    hosts = tuple(host_of(name, variables[name]) for name in sorted(variables))
    node = next((variables[host.name] for host in hosts if host.group == "db"), None)
    if node is None:
        raise Failure("NoDatabaseNodes", "the inventory has no database nodes", NO_NODES)
    secrets = Path(node.get("primacy_secrets_dir", "")).expanduser()
    table = defaults.setting(node, "primacy_store_table")
    # An interrupted `primacy migrate finish` leaves two generations in the group db.
    current = min(host.generation for host in hosts if host.group == "db")
    hosts = tuple(
        replace(h, group="db_next") if h.group == "db" and h.generation > current else h for h in hosts
    )
    name, region = node.get("primacy_cluster", ""), node.get("primacy_region", "")
    sources = tuple(node.get("ansible_inventory_sources", ()))
    settings = {key: node.get(key) for key in SETTINGS}
    avoided = tuple(zones.avoided(node.get("primacy_avoid_azs")))
    outage = node.get("primacy__inventory_error", "")
    return Inventory(name, region, secrets, hosts, table, sources, settings, avoided, outage)


def _parsed(kept: Mapping[str, Any]) -> Inventory | None:
    try:
        inventory = parse(kept["hosts"])
        # The cache's name covers neither an inventory that only ansible.cfg names, nor the variables that
        # these read. Either may select another cluster, for which this one must never stand in.
        now = _stamps(inventory.sources), inputs.Inputs(**kept["inputs"]).environment()
        return inventory if now == (kept["files"], kept["environment"]) else None
    except (OSError, ValueError, KeyError, TypeError, Failure):  # also if another release has written it
        return None


def _has_same_inputs(kept: Mapping[str, Any]) -> bool:
    return bool(inputs.Inputs(**kept["inputs"]).digest() == kept["digest"])


def _is_current(sources: Sequence[str], kept: Mapping[str, Any], inventory: Inventory) -> bool:
    if not (0 <= time.time() - kept["rendered_at"] < LASTS_S and _has_same_inputs(kept)):
        return False
    is_recent = False
    with contextlib.suppress(OSError):
        is_recent = 0 <= time.time() - _cache(sources).stat().st_mtime < FRESH_S
    # An operator who has seen a stopped instance is about to start it.
    is_recent = is_recent and not any(host.needs_a_start for host in inventory.hosts)
    if not (is_recent or kept["inputs"]["is_traceable"]):
        return False
    if not kept["inputs"]["lists_instances"]:
        return True
    is_unchanged = listing.is_unchanged(inventory.name, inventory.region, kept["hosts"])
    return is_recent if is_unchanged is None else is_unchanged


def _fetch_secrets(inventory: Inventory) -> None:
    """Update the working copy, which has the SSH key. Raises Failure only if there is none yet."""
    if inventory.settings.get("primacy_secrets") != "secrets-manager":
        return
    from primacy.controller import aws  # slow to import, and most clusters never need it
    from primacy.controller.secret_store import Refused, account, working_copy

    has_copy = (inventory.secrets_dir / "ssh").is_dir()
    try:
        ours = account.Account(aws.session(inventory.region), inventory.name, aws.profile(2, 3, attempts=1))
        with working_copy.opened(ours, inventory.secrets_dir, wait=not has_copy) as copy:
            copy.fetch()
    except BlockingIOError:
        return  # another command is updating the copy
    except (Refused, *aws.ERRORS, OSError) as error:
        if not has_copy:
            hint = "Check your AWS credentials: they need secretsmanager:GetSecretValue and kms:Decrypt."
            hint += hints.if_lost(inventory.sources)
            raise Failure("AwsCallFailed", f"could not fetch the cluster's secrets: {error}", hint) from None
        note(f"could not fetch the secrets; using those last fetched: {error}")


def host_of(name: str, values: Mapping[str, Any]) -> Host:
    """Build a host from its rendered VARIABLES."""
    arguments: list[str] = []  # in Ansible's order, because the first value of an SSH option wins
    if str(values.get("ansible_host_key_checking")).lower() in ("false", "no", "off", "0"):
        arguments += ["-o", "StrictHostKeyChecking=no"]
    key = values.get("ansible_ssh_private_key_file") or values.get("ansible_private_key_file")
    for flag, value in (("-p", values.get("ansible_port")), ("-l", values.get("ansible_user"))):
        arguments += [flag, str(value)] if value else []
    arguments += ["-i", str(Path(key).expanduser())] if key else []
    for more in ("ansible_ssh_common_args", "ansible_ssh_extra_args"):
        arguments += shlex.split(access.with_tunnel(values.get(more) or "", values.get("primacy_tunnel", "")))
    groups = values.get("group_names") or [""]
    tags = values.get("ec2_tags", {})
    return Host(
        name=name,
        group="db" if "db" in groups else values.get("primacy_role", groups[0]),
        instance_id=values.get("primacy_instance", {}).get("id", ""),
        address=values.get("ansible_host") or name,
        state=values.get("ec2_state", {}).get("name", ""),
        ssh_arguments=tuple(arguments),
        connect_timeout_s=float(values.get("ansible_ssh_timeout", 20)),
        postgres_port=int(defaults.setting(values, "postgresql_port")),
        public_keys=values.get("primacy_ssh_public_keys"),
        generation=int(tags.get("primacy:generation", 1)),
        behind=tuple(sorted(key.removeprefix(BEHIND) for key in tags if key.startswith(BEHIND))),
        on_instance_store=tags.get(storage.TAG) == storage.INSTANCE_STORE,
        private_ip=values.get("primacy_private_ip", ""),
        az=values.get("primacy_az", ""),
        is_avoided=values.get("primacy_az") in zones.avoided(values.get("primacy_avoid_azs")),
    )


def _render(sources: Sequence[str], timeout_s: float) -> dict[str, dict[str, Any]]:
    args = ("all[0]", *WITH_COLLECTION, *inventory_options(sources))
    variables, output = render(FIND_HOSTS, "found", args, {}, timeout_s)
    if not variables and "No inventory was parsed" in output and not names_inventory(sources, output):
        raise no_inventory()
    if variables is None or (not variables and re.search("(Unable|Failed) to parse", output)):
        raise _unreadable(output)
    return dict(variables)


def _unreadable(output: str) -> Failure:
    """Return the failure for Ansible's output, with the remedy that fits its cause."""
    if ours := inventory_failure(output):
        return ours
    message = f"Ansible could not read the inventory:\n{output.strip()[:1500]}"
    return setup_failure(output) or InventoryUnreadable("InventoryUnreadable", message, NAME_IT)


def _stamps(sources: Sequence[str]) -> dict[str, int]:
    """Return the modification time of each of the inventory's files."""
    files = [Path(source) for source in sources]
    for directory in [path if path.is_dir() else path.parent for path in files]:
        files += [*directory.glob("*.y*ml"), *directory.glob("*_vars/**/*")]
    return {str(file): file.stat().st_mtime_ns for file in sorted(files) if file.is_file()}


def _cache(sources: Sequence[str]) -> Path:
    """Return the cache file, named after everything that may select another cluster or other settings."""
    named = [source for source in sources or os.environ.get("ANSIBLE_INVENTORY", "").split(",") if source]
    config = [file.stat().st_mtime_ns for file in Path().glob("ansible.cfg") if file.is_file()]
    key = (cache.surroundings(), [str(Path(source)) for source in named], _stamps(named), config)
    return cache.directory() / f"{cache.digest(key)[:32]}.json"
