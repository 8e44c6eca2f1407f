"""Compares an inventory's cluster name and region with its instances' tags and its secrets directory.

Every playbook and every `primacy` command does this before it contacts a host. It reads only local files.
"""

from __future__ import annotations

import contextlib
import json
import re
from collections.abc import Collection, Iterator, Mapping
from pathlib import Path
from typing import Any

from ..common.ownership import CLUSTER, REGION, Owner, Standing
from . import Refused

RECORD = "cluster.json"  # written by roles/cluster_secrets
VARIABLES = (
    "primacy_cluster",
    "primacy_region",
    "primacy_secrets_dir",
    "ec2_tags",
    "primacy_az",
    "primacy_instance",
)
_KEYS = ("ca.key", "ca.crt", "ssh/id_ed25519")
Values = Mapping[str, Any]


def refusals(hosts: Mapping[str, Values], may_differ: Collection[str] = ()) -> list[Refused]:
    """Return the first mismatch of each kind. `hosts` has each host's VARIABLES.

    `may_differ` names the settings in which the secrets directory may differ. The instances never may.
    """
    named = [values for values in hosts.values() if values.get("primacy_cluster")]
    # The controller's variables decide what happens in AWS, and a host's own what happens on that host.
    owners = {_identity(values) for values in named}
    directories = {(_identity(values), str(values.get("primacy_secrets_dir") or "")) for values in named}
    of_instances = (
        found for owner in sorted(owners) for host in hosts for found in _instance(owner, host, hosts[host])
    )
    of_secrets = (
        found
        for owner, directory in sorted(directories)
        if directory and not _has_certified(Path(directory).expanduser(), hosts)
        for found in _secrets(owner, Path(directory).expanduser(), may_differ)
    )
    return [first for kind in (of_instances, of_secrets) if (first := next(kind, None))]


def recorded(directory: Path) -> tuple[str, str]:
    """Return the cluster and the region whose secrets are in the directory. Empty: not known.

    A released cluster's directory has no RECORD until site.yml has run, and may tell only the name.
    """
    if not any((directory / name).is_file() for name in _KEYS):
        return "", ""
    secret = str(_read(directory / "stored.json").get("secret"))
    if working_copy := re.fullmatch(r"(\S+) primacy/(.+)/controller", secret):
        return working_copy[2], working_copy[1]
    for found in (_read(directory / RECORD), _read(directory / "pair.json").get("own") or {}):
        if found.get("cluster"):
            return str(found["cluster"]), str(found.get("region", ""))
    if (directory / "cluster-name").is_file():  # the CA was the partner's
        return (directory / "cluster-name").read_text().strip(), ""
    return _name_in(directory / "ca.crt"), ""


def _has_certified(directory: Path, hosts: Mapping[str, Values]) -> bool:
    """True if the directory's CA has issued a node's certificate for the very instance that the node is.

    Then the cluster was built from these secrets, even if they are a copy of another cluster's.
    """
    for host, values in hosts.items():
        instance = (values.get("primacy_instance") or {}).get("id")
        record = directory / "nodes" / f"{host}.instance"  # written by certify_nodes
        with contextlib.suppress(OSError):
            if CLUSTER in (values.get("ec2_tags") or {}) and record.read_text().strip() == instance:
                return True
    return False


def _identity(values: Values) -> tuple[str, str]:
    return str(values["primacy_cluster"]), str(values.get("primacy_region") or "")


def _instance(wanted: tuple[str, str], host: str, values: Values) -> Iterator[Refused]:
    tags = values.get("ec2_tags") or {}
    if CLUSTER not in tags:
        return  # a host that the inventory lists itself
    zone = re.match(r"[a-z]+(-[a-z]+)+-\d+", values.get("primacy_az", ""))
    tags = {REGION: zone[0], **tags} if zone else tags
    found = tags[CLUSTER], tags.get(REGION, "")
    if Owner(wanted[0], wanted[1] or found[1]).standing(tags) is Standing.FOREIGN:
        yield _refused(
            wanted,
            found,
            f"the instance {host}",
            "a cluster's name and region cannot change. If this inventory is a copy, its aws_ec2.yml still"
            " finds the original's instances: replace that file with the one in inventory/example, which"
            " takes both from group_vars/all.",
        )


def _secrets(wanted: tuple[str, str], directory: Path, may_differ: Collection[str]) -> Iterator[Refused]:
    found = recorded(directory)
    differing = _differing(wanted, found)
    if not all(setting in may_differ for setting in differing):
        yield _refused(
            wanted,
            found,
            f"the secrets directory {directory}",
            "a cluster's name and region cannot change. If you copied the directory with the inventory,"
            " remove the copy: `primacy apply` generates a new cluster's secrets. If this cluster does use"
            f" these secrets, run `primacy apply -e check_may_differ={','.join(differing)}` once.",
        )


def _differing(wanted: tuple[str, str], found: tuple[str, str]) -> dict[str, tuple[str, str]]:
    pairs = zip(VARIABLES, wanted, found, strict=False)
    return {setting: (ours, theirs) for setting, ours, theirs in pairs if ours and theirs and ours != theirs}


def _refused(wanted: tuple[str, str], found: tuple[str, str], where: str, hint: str) -> Refused:
    setting, (ours, _) = next(iter(_differing(wanted, found).items()))
    theirs = f"'{found[0]}'" + (f" in {found[1]}" if found[1] else "")
    what = f"{setting} is '{ours}' in the inventory, but {where} belongs to the cluster {theirs}."
    return Refused("ChangeRefused", what, hint)


def _read(file: Path) -> Values:
    try:
        found = json.loads(file.read_bytes())
    except (OSError, ValueError):
        return {}
    return found if isinstance(found, dict) else {}


def _name_in(authority: Path) -> str:
    """Return the cluster's name from the CA's subject, where every release has put it."""
    from cryptography import x509  # slow to import, and needed only until the directory has its record

    try:
        subject = x509.load_pem_x509_certificate(authority.read_bytes()).subject
    except (OSError, ValueError):
        return ""
    found = re.search(r"CN=(\S+) cluster authority", subject.rfc4514_string())
    return found[1] if found else ""
