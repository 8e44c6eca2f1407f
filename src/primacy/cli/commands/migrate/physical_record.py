"""The record of a physical migration in the secrets directory, from which site.yml configures the nodes."""

from __future__ import annotations

import json
from collections.abc import Collection
from pathlib import Path

from primacy.cli.cluster import inventory
from primacy.cli.cluster.connection import Cluster
from primacy.cli.cluster.remote import Json
from primacy.cli.console.errors import Failure, InventoryUnreadable
from primacy.cli.playbook.run_ansible import NAME_IT, WITH_COLLECTION, inventory_options, render
from primacy_base.common import adopted_settings, postgres_conf
from primacy_base.common.files import remove_durably, sync_directory, write_durably
from primacy_base.inventory import defaults
from primacy_base.inventory.features import MOVE_IN, is_true

FINISHING = "move-in-finishing.json"  # the record's name while `finish` runs site.yml, which ignores it
SETTINGS = "adopted.conf"  # as after an adoption (roles/adopt)
LOCALES = "adopted-locales"  # it outlasts the migration, like SETTINGS
# The password files of the cluster's own roles. A pooler's exist only if the cluster has it.
SHARED = {"replicator": "replication", "rewinder": "rewind"}
OF_POOLERS = {"primacy_pgbouncer": "pgbouncer-auth", "primacy_pool_watch": "pool-watch"}
_DECLARED = (
    "postgresql_roles",
    "postgresql_databases",
    "primacy_app_user",
    "primacy_app_database",
    "postgresql_wal_level",
)


def exists(cluster: Cluster) -> bool:
    return (cluster.secrets_dir / MOVE_IN).is_file() or is_finishing(cluster)


def is_awaited(cluster: Cluster) -> bool:
    """True if the cluster was built without a database, and is not known to have one now."""
    has_data = (cluster.secrets_dir / "system-identifier").is_file()
    return is_true(cluster.setting("primacy_move_in")) and not has_data


def is_finishing(cluster: Cluster) -> bool:
    return (cluster.secrets_dir / FINISHING).is_file()


def read(cluster: Cluster) -> Json:
    return dict(
        json.loads((cluster.secrets_dir / (FINISHING if is_finishing(cluster) else MOVE_IN)).read_text())
    )


def hosts(described: Json) -> list[str]:
    return [server["host"] for server in described["agent"]["servers"]]


def save(cluster: Cluster, prepared: Json, declared: Collection[str]) -> None:
    """Record the source as a node has described it. The settings come first: the record starts the copy.

    Those that the inventory has `declared` are left out, so that they do not return when it drops them.
    """
    described = dict(prepared["source"])
    settings = adopted_settings.in_effect(described.pop("settings"), declared)
    lines = [postgres_conf.line(name, value) for name, value in sorted(settings.items())]
    header = "# Carried over from the source of a physical migration; declared settings win."
    write_durably(cluster.secrets_dir / SETTINGS, "".join(f"{line.rstrip()}\n" for line in (header, *lines)))
    write_durably(cluster.secrets_dir / LOCALES, "".join(f"{name}\n" for name in described.pop("locales")))

    earlier = read(cluster)["created_roles"] if exists(cluster) else []
    described["created_roles"] = sorted({*earlier, *prepared["created_roles"]})
    write_durably(cluster.secrets_dir / MOVE_IN, json.dumps(described, indent=2) + "\n")


def begin_finishing(cluster: Cluster) -> None:
    """Have the next run of site.yml forget the source, and replace the passwords that it knows."""
    if is_finishing(cluster):
        return
    for name in SHARED.values():
        remove_durably(_password_file(cluster, name))
    (cluster.secrets_dir / MOVE_IN).rename(cluster.secrets_dir / FINISHING)
    sync_directory(cluster.secrets_dir)


def remove(cluster: Cluster) -> None:
    remove_durably(cluster.secrets_dir / FINISHING)


def of_inventory(cluster: Cluster) -> Json:
    """Return the fields of a node's request that have the cluster's roles, passwords and databases."""

    def of(files: dict[str, str]) -> dict[str, tuple[str, str]]:
        paths = {role: _password_file(cluster, name) for role, name in files.items()}
        return {
            role: (files[role], path.read_text().strip()) for role, path in paths.items() if path.is_file()
        }

    own = of(SHARED | OF_POOLERS)
    if missing := [name for role, name in SHARED.items() if not own.get(role, ("", ""))[1]]:
        message = f"{_password_file(cluster, missing[0])} is missing or empty"
        raise Failure("NotReady", message, "Run `primacy apply` first.")

    roles, owners, wal_level = _declared(cluster)
    declared = {"declared_roles": of(roles), "declared_owners": owners, "wal_level": wal_level}
    return {"secrets_dir": str(cluster.secrets_dir), "own_roles": own, **declared}


def _declared(cluster: Cluster) -> tuple[dict[str, str], dict[str, str], str]:
    """Return the password file of each declared role that has one, each database's owner, and wal_level."""
    args = (cluster.nodes[0].name, *WITH_COLLECTION, *inventory_options(cluster.inventory))
    expression = "{" + ", ".join(f"'{name}': {name} | default(none)" for name in _DECLARED) + "}"
    values, output = render("", expression, args, {}, inventory.RENDER_TIMEOUT_S)
    if values is None:
        message = f"Ansible could not read the roles and databases:\n{output.strip()[:1500]}"
        raise InventoryUnreadable("InventoryUnreadable", message, NAME_IT)

    user = defaults.setting(values, "primacy_app_user")
    roles = values["postgresql_roles"]
    if roles is None:
        roles = [{"name": user, "password_file": "app"}]
    databases = values["postgresql_databases"]
    if databases is None:
        databases = [{"name": defaults.setting(values, "primacy_app_database"), "owner": user}]
    files = {str(role["name"]): role["password_file"] for role in roles if role.get("password_file")}
    owners = {str(one["name"]): str(one["owner"]) for one in databases if one.get("owner")}
    return files, owners, str(values["postgresql_wal_level"] or "replica")


def _password_file(cluster: Cluster, name: str) -> Path:
    return cluster.secrets_dir / "passwords" / name
