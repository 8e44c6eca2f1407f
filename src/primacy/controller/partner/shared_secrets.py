"""The secrets that a pair shares: the certificate authority (CA) and the passwords.

Each cluster writes only its own secrets directory, and copies from the partner's. `pair.json` numbers the
changes of each password, so that the later one wins whichever cluster runs first.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from primacy.controller import aws
from primacy.controller.aws import BRIEF
from primacy.controller.partner import Refused
from primacy.controller.secret_store import directory
from primacy.controller.secret_store.account import Account
from primacy_base.common.files import write_durably

Files = Mapping[str, bytes]
Serials = dict[str, list[Any]]  # file: [serial, digest]

RECORD = "pair.json"
NAME = "cluster-name"  # in a cluster whose CA has another cluster's name
# ca.crt comes last: a directory without it is new, so an interrupted copy is repeated.
INHERITED = ("adopted.conf", "adopted-locales", "postgres.keytab", "ca-chain.crt", "ca.key", "ca.crt")


def of_directory(root: Path) -> Files:
    return _contents(directory.read(root)) if root.is_dir() else {}


def of_partner(named: Mapping[str, str]) -> Files:
    """Return the partner's secrets, or none if there are none. Raises botocore's errors and OSError."""
    if named.get("secrets_dir"):
        return of_directory(Path(named["secrets_dir"]).expanduser())
    account = Account(aws.session(named["region"]), named["cluster"], BRIEF)
    version = account.secret("controller").read()
    return _contents(directory.unpack(version.value)) if version else {}


def _contents(files: directory.Files) -> Files:
    return {name: entry.content for name, entry in files.items() if entry.content is not None}


def record(files: Files) -> dict[str, Any]:
    return dict(json.loads(files.get(RECORD, b"{}")))


def identifier(files: Files, generation: int) -> bytes:
    """Return the database's system identifier, which is recorded once the cluster has formed."""
    return files.get(f"generations/{generation}/" * (generation > 1) + "system-identifier", b"").strip()


def inherited(theirs: Files, generation: int, cluster: str) -> dict[str, bytes]:
    """Return the first files of a new standby cluster, in the order in which to write them.

    The system identifier comes first, because a cluster that has one never gets a bootstrap token (L6).
    """
    first = {"system-identifier": identifier(theirs, generation) + b"\n", NAME: f"{cluster}\n".encode()}
    return first | {name: theirs[name] for name in INHERITED if name in theirs}


def merged(ours: Files, theirs: Files, partner: str, *, is_standby: bool) -> tuple[dict[str, bytes], Serials]:
    """Return the passwords to copy from the partner, and the serials to record. Raises Refused."""
    our_serials, their_serials = (record(files).get("passwords", {}) for files in (ours, theirs))
    taken, serials = {}, {}
    for name in sorted(name for name in {*ours, *theirs} if name.startswith("passwords/")):
        mine, other = (_digest(files[name]) if name in files else "" for files in (ours, theirs))
        (serial, recorded), (their_serial, their_recorded) = (
            k.get(name, (0, "")) for k in (our_serials, their_serials)
        )
        is_offered = other not in ("", mine) and (other == their_recorded or not mine)
        if mine not in ("", recorded) and mine != other:  # edited or generated since the last run
            if is_standby and recorded:
                raise Refused(
                    f"{name} was changed in a standby cluster, which cannot write it to the database",
                    f"delete the file, change it in the secrets of {partner}, and run"
                    " `primacy -i PARTNER_INVENTORY apply` first",
                )
            serial = max(serial, their_serial) + 1
        elif is_offered and (not mine or their_serial > serial):
            taken[name], mine, serial = theirs[name], other, their_serial
        elif is_offered and their_serial == serial:
            raise Refused(
                f"{name} was changed both here and in {partner}",
                "delete the file in the standby cluster's secrets, and run"
                " `primacy -i STANDBY_INVENTORY apply`",
            )
        elif mine == other == their_recorded:
            serial = max(serial, their_serial)
        serials[name] = [serial, mine]
    return taken, serials


def _digest(password: bytes) -> str:
    return hashlib.sha256(password.rstrip()).hexdigest()[:16]


def differing(root: Path, files: Files) -> Files:
    return {n: c for n, c in files.items() if not (root / n).is_file() or (root / n).read_bytes() != c}


def write(root: Path, files: Files) -> bool:
    """Write the files that differ, in their order. True if there were any."""
    due = differing(root, files)
    for name, content in due.items():
        directory.create(root)
        (root / name).parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        write_durably(root / name, content)
    return bool(due)
