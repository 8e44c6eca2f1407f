"""Derives the values that roles need from the inventory and the secrets directory."""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

Item = dict[str, Any]
Read = Callable[..., Any]  # Ansible's file lookup


def generation(tags: list[Item], building: Any, secrets_dir: str, *, read: Read) -> int:
    """Return the generation in the nodes' tags; without nodes, the one being built or the recorded one."""
    if tags:
        return generation_of({"ec2_tags": tags[0]})
    if building is not None:
        return int(building)
    current = f"{secrets_dir}/generations/current"
    is_recorded = Path(current).is_file() and Path(f"{secrets_dir}/system-identifier").is_file()
    return int(read(current)) if is_recorded else 1


def generation_of(node: Item) -> int:
    """Return the generation of the node that has these variables."""
    return int((node.get("ec2_tags") or {}).get("primacy:generation", 1))


def recorded_generation(secrets_dir: Path) -> int:
    """Return the generation that was applied last."""
    current = secrets_dir / "generations/current"
    return int(current.read_text()) if current.is_file() else 1


def successor(host: str, generation: int) -> str:
    """Return the name that a node or replica has in a later generation: db302 for db2, and for db202."""
    numbered = re.fullmatch(r"(db|read)(\d+)", host)
    return f"{numbered[1]}{generation * 100 + int(numbered[2]) % 100}" if numbered else host


def generation_endpoints(endpoints: list[Item], generation: int) -> list[Item]:
    """Return the endpoints, with this generation's names for the `nodes` that they list."""
    return [
        one | {"nodes": [successor(str(node), generation) for node in one["nodes"]]}
        if generation > 1 and one.get("nodes")
        else one
        for one in endpoints
    ]


def bootstrap_token(
    host: str, secrets_dir: str, *, has_data: bool, generation: int, adopt_host: str, read: Read
) -> str:
    """Return the token that permits initdb, or none once the cluster or its partner has data (L6).

    In an adoption only the adopting host gets one, which names the system identifier and permits no initdb.
    """
    adopts = generation == 1 and adopt_host
    if has_data or (adopts and host != adopt_host):
        return ""
    token = str(read(f"{secrets_dir}/bootstrap-token"))
    return f"adopt {read(f'{secrets_dir}/adopting', errors='ignore')} {token}" if adopts else token


def backup_commands(stanza: str, partner_backup: Item) -> dict[str, str]:
    """Return archive_command and restore_command. The latter falls back on the partner's archive."""
    # Without --foreground, `timeout` would start its own process group and outlive the agent's permission.
    # failover-archive recognizes the archive command by its text, and then archives a backlog in batches.
    command = "timeout --foreground -k 5 {} pgbackrest {}".format
    sources = [f"--stanza={stanza}"]
    if partner_backup:
        sources.append(f"--config=/etc/pgbackrest-partner.conf --stanza={partner_backup['stanza']}")
    restore = " || ".join(command(120, f'{source} archive-get %f "%p"') for source in sources)
    return {"archive": command(300, f'--stanza={stanza} archive-push "%p"'), "restore": restore}


def rotation_settings(roles: list[Item], own: Item, pair: Item, endpoints: list[Item], urls: Item) -> Item:
    """Return /etc/primacy/rotation.json. roles/rotation/vars lists the keys of `own`."""
    settings = {key: own[key] for key in ("region", "postgres_port")}
    settings["endpoint_url"] = urls.get("secretsmanager") or ""
    settings["standbys"] = [name for name, delay in own["replay_delays"].items() if not delay]
    settings["endpoints"] = [{"name": "primary", "host": own["address"], "port": own["postgres_port"]}] + [
        {"name": endpoint["name"], "host": host, "port": int(float(endpoint["port"]))}
        for endpoint in endpoints
        if endpoint.get("target", "primary") != "primary"
        for host in endpoint["vip"].split(",")
    ]
    settings["roles"] = [{key: role[key] for key in ("name", "logins", "rotate_days")} for role in roles]
    for role in settings["roles"]:
        role["secret"] = f"primacy/{own['cluster']}/roles/{role['name']}"
        if role["name"] in pair.get("rotated_roles", ()):
            role["partner_secret"] = f"primacy/{pair['cluster']}/roles/{role['name']}"
    if pair:
        settings["partner_region"] = pair["region"]
        settings["partner_endpoint_url"] = urls.get("partner_secretsmanager") or ""
    return settings


def partner_next_step(name: str, state: str, found: Item, attached: list[str], **facts: bool) -> str:
    """Return what the pair still needs. `attached` is the JSON status of a node that attached it just now.

    The name is NextApply if only a run for the partner is left, which `primacy apply` of a pair does itself.
    """
    if obstacle := _partner_obstacle(name, state, found, bool(attached), facts):
        return f"NextStep: {obstacle}"

    run = "Run `primacy -i PARTNER_INVENTORY apply`"
    if attached:
        activity = "streams" if json.loads(attached[0])["partner"]["streaming"] else "copies the database"
        then = f"{run} once more, which verifies it and completes its monitoring."
        return f"NextApply: {name} is attached, and {activity}. {then}"
    if found["is_behind"]:
        return f"NextApply: {name} has yet to apply the changes of this cluster. {run}."
    return ""


def _partner_obstacle(name: str, state: str, found: Item, attached: bool, facts: dict[str, bool]) -> str:
    again = f"`primacy -i PARTNER_INVENTORY apply` for {name}, and then `primacy apply` for this cluster."
    if state == "detached" and not attached:
        return (
            "the pair is detached. Remove primacy_partner from both inventories, and run"
            " `primacy -i EACH_INVENTORY apply`. After --partner-is-gone, first wait until"
            f" `primacy status` no longer warns that {name} could accept writes."
        )
    if found["silence"]:
        return (
            f"the region of {name} does not answer ({found['silence']}), so its nodes stay configured as they"
            f" were. When it answers, run {again}"
        )
    if facts["is_awaited"]:
        return f"this cluster is empty until {name} admits it. Run {again}"
    if not facts["has_nodes"]:
        return f"{name} has no nodes yet. Run {again}"
    if facts["is_unattached"] and not attached:
        return f"no agent of {name} answers, so it was not attached. Run {again}"
    return ""


def tag_texts(tags: dict[Any, Any]) -> dict[str, str]:
    """Return the tags as text, with booleans as YAML spells them."""
    return {
        str(key): str(value).lower() if isinstance(value, bool) else str(value) for key, value in tags.items()
    }
