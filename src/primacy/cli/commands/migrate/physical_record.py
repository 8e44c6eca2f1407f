"""The record of a physical migration in the secrets directory, from which site.yml configures the nodes."""

from __future__ import annotations

import json
from pathlib import Path

from primacy.cli.cluster import inventory
from primacy.cli.cluster.connection import Cluster
from primacy.cli.cluster.remote import Json
from primacy.cli.console.errors import Failure, InventoryUnreadable
from primacy.cli.playbook.run_ansible import NAME_IT, WITH_COLLECTION, inventory_options, render
from primacy.common import postgres_conf
from primacy.common.files import remove_durably, sync_directory, write_durably
from primacy.inventory import defaults
from primacy.inventory.features import MOVE_IN

FINISHING = "move-in-finishing.json"  # the record's name while `finish` runs site.yml, which ignores it
SETTINGS = "adopted.conf"  # as after an adoption (roles/adopt)
LOCALES = "adopted-locales"  # it outlasts the migration, like SETTINGS
# The password files of the cluster's own roles. A pooler's exist only if the cluster has it.
SHARED = {"replicator": "replication", "rewinder": "rewind"}
OF_POOLERS = {"primacy_pgbouncer": "pgbouncer-auth", "primacy_pool_watch": "pool-watch"}
_ROLES = "{'roles': postgresql_roles | default(none), 'primacy_app_user': primacy_app_user | default(none)}"


def exists(cluster: Cluster) -> bool:
    return (cluster.secrets_dir / MOVE_IN).is_file() or is_finishing(cluster)


def is_finishing(cluster: Cluster) -> bool:
    return (cluster.secrets_dir / FINISHING).is_file()


def read(cluster: Cluster) -> Json:
    return dict(
        json.loads((cluster.secrets_dir / (FINISHING if is_finishing(cluster) else MOVE_IN)).read_text())
    )


def save(cluster: Cluster, prepared: Json) -> None:
    """Record the source as a node has described it. The settings come first: the record starts the copy."""
    described = dict(prepared["source"])
    lines = [postgres_conf.line(name, value) for name, value in sorted(described.pop("settings").items())]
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


def passwords(cluster: Cluster) -> Json:
    """Return the passwords of the cluster's own and of the declared roles, as fields of a request."""

    def of(files: dict[str, str]) -> dict[str, tuple[str, str]]:
        paths = {role: _password_file(cluster, name) for role, name in files.items()}
        return {
            role: (files[role], path.read_text().strip()) for role, path in paths.items() if path.is_file()
        }

    own = of(SHARED | OF_POOLERS)
    if missing := [name for role, name in SHARED.items() if not own.get(role, ("", ""))[1]]:
        message = f"{_password_file(cluster, missing[0])} is missing or empty"
        raise Failure("NotReady", message, "Run `primacy apply` first.")
    declared = of(_declared_roles(cluster))
    return {"secrets_dir": str(cluster.secrets_dir), "own_roles": own, "declared_roles": declared}


def _declared_roles(cluster: Cluster) -> dict[str, str]:
    """Return the password file of each role in postgresql_roles that has one."""
    args = (cluster.nodes[0].name, *WITH_COLLECTION, *inventory_options(cluster.inventory))
    values, output = render("", _ROLES, args, {}, inventory.RENDER_TIMEOUT_S)
    if values is None:
        message = f"Ansible could not read postgresql_roles:\n{output.strip()[:1500]}"
        raise InventoryUnreadable("InventoryUnreadable", message, NAME_IT)
    if values["roles"] is None:
        return {defaults.setting(values, "primacy_app_user"): "app"}
    return {str(role["name"]): role["password_file"] for role in values["roles"] if role.get("password_file")}


def _password_file(cluster: Cluster, name: str) -> Path:
    return cluster.secrets_dir / "passwords" / name
