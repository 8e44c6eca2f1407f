"""`primacy iam-policy`: prints the controller's IAM policy."""

from __future__ import annotations

import base64
import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import click

from primacy.cli.connection import Cluster
from primacy.cli.errors import Failure, InventoryUnreadable
from primacy.cli.text import note

# Without the plugins that look up instances, Ansible needs no credentials.
OFFLINE = {
    "ANSIBLE_INVENTORY_ENABLED": "ansible.builtin.yaml",
    "ANSIBLE_INVENTORY_ANY_UNPARSED_IS_FAILED": "0",
    "ANSIBLE_INVENTORY_UNPARSED_FAILED": "0",
    "ANSIBLE_DISPLAY_OK_HOSTS": "1",
    "ANSIBLE_NOCOLOR": "1",
}


@click.command("iam-policy", short_help="Print the controller's IAM policy as JSON.")
@click.option(
    "--part",
    type=click.IntRange(1),
    metavar="N",
    help="Print only this part of a policy that is too large for one managed policy.",
)
@click.option(
    "--restore-bucket",
    "buckets",
    multiple=True,
    metavar="BUCKET",
    help="Also allow reading this bucket, from which restore.yml restores another cluster's backups.",
)
@click.pass_obj
def iam_policy(cluster: Cluster, *, part: int | None, buckets: tuple[str, ...]) -> None:
    """Print the IAM policy with which the playbooks build, change and tear down this inventory's cluster.

    It reads only the inventory's files, so it needs neither a cluster nor AWS credentials.
    """
    from primacy.controller.preflight import controller_policy as policies

    settings = policies.Settings(_variables(cluster.inventory, policies.VARIABLES))
    if not re.fullmatch(r"[\w.-]+", settings.cluster) or not re.fullmatch(r"[a-z0-9-]+", settings.region):
        raise Failure(
            f"primacy_cluster is '{settings.cluster}' and primacy_region is '{settings.region}'",
            hint="Name the cluster's inventory with -i or ANSIBLE_INVENTORY, and set both in it.",
        )
    whole = policies.build(settings, buckets)
    parts = policies.split(whole)
    if part and part > len(parts):
        raise Failure(f"there is no part {part}", hint=f"The last one is --part {len(parts)}.")
    click.echo(json.dumps(parts[part - 1] if part else whole, indent=2))
    if len(parts) > 1 and not part:
        note(
            f"this policy has {policies.chars(whole)} characters, and a managed policy holds"
            f" {policies.MANAGED_CHARS_MAX}. Create one for each of --part 1 to --part {len(parts)}"
        )


def _variables(sources: Sequence[str], names: Sequence[str]) -> dict[str, Any]:
    """Return those of these variables that the inventory sets, as Ansible renders them."""
    ansible = shutil.which("ansible", path=Path(sys.executable).parent) or shutil.which("ansible")
    if not ansible:
        hint = f"Run: {sys.executable} -m pip install 'ansible>=12,<13'"
        raise Failure("Ansible, which reads the inventory, is not installed", hint=hint)
    template = (
        f"{{% set names = {list(names)} | select('in', query('varnames', '.')) | list %}}"
        "SETTINGS<{{ dict(names | zip(query('vars', *names))) | to_json | b64encode }}>"
    )
    placeholder = json.dumps({"primacy_instance": {"id": "i-0"}})  # for the ProxyCommand
    command = [ansible, "localhost", "-m", "debug", "-a", json.dumps({"msg": template}), "-e", placeholder]
    done = subprocess.run(
        [*command, *(f"--inventory={source}" for source in sources)],
        env=os.environ | OFFLINE,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        errors="replace",
    )
    if not (found := re.search(r"SETTINGS<([A-Za-z0-9+/=]+)>", done.stdout)):
        said = (done.stderr + done.stdout).rpartition("[ERROR]")[2]
        raise InventoryUnreadable(
            f"Ansible could not read the inventory's variables:\n{said[:1500]}",
            hint="Correct them. For a vault file, set ANSIBLE_VAULT_PASSWORD_FILE.",
        )
    return dict(json.loads(base64.b64decode(found[1])))
