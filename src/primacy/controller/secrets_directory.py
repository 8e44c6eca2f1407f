"""Create the secrets directory with its subdirectories, and say whether its keys need any work.

src/primacy_base/inventory/identity.py has refused the directory if it is another cluster's.
"""

from __future__ import annotations

import json
import stat
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from primacy.controller import diff, program
from primacy_base.common.errors import Failure
from primacy_base.common.files import write_durably
from primacy_base.inventory.identity import RECORD

FOLDER_MODE, FILE_MODE = 0o700, 0o600


def _mode(path: Path) -> int:
    return stat.S_IMODE(path.stat().st_mode)


def _folder(path: Path, *, dry: bool) -> Iterator[str]:
    if not path.is_dir():
        diff.creation(str(path), "directory")
    elif _mode(path) != FOLDER_MODE:
        diff.change(str(path), "mode", f"{_mode(path):04o}", f"{FOLDER_MODE:04o}")
    else:
        return
    if not dry:
        path.mkdir(FOLDER_MODE, parents=True, exist_ok=True)
        path.chmod(FOLDER_MODE)
    yield str(path)


def _has_ssh_key(root: Path, comment: str) -> bool:
    """True if community.crypto.openssh_keypair would change nothing."""
    private, public = root / "ssh/id_ed25519", root / "ssh/id_ed25519.pub"
    key = serialization.load_ssh_private_key(private.read_bytes(), None)
    line = key.public_key().public_bytes(serialization.Encoding.OpenSSH, serialization.PublicFormat.OpenSSH)
    return (
        isinstance(key, Ed25519PrivateKey)
        and public.read_text().split() == [*line.decode().split(), comment]
        and _mode(private) == _mode(public) == FILE_MODE
    )


def has_keys(root: Path, comment: str) -> bool:
    """True if the SSH key pair and the CA are in place. The role's modules deal with anything else."""
    try:
        serialization.load_pem_private_key((root / "ca.key").read_bytes(), None)
        has_authority = _mode(root / "ca.key") == FILE_MODE and (root / "ca.crt").is_file()
        return has_authority and _has_ssh_key(root, comment)
    except (OSError, ValueError, TypeError, UnsupportedAlgorithm):
        return False


def _recorded(root: Path) -> str | None:
    return (root / RECORD).read_text().strip() if (root / RECORD).is_file() else None


def _files(root: Path, record: Mapping[str, str], *, is_stored: bool, dry: bool) -> Iterator[str]:
    ignore, recorded = root / ".gitignore", root / RECORD
    if not ignore.is_file():
        diff.creation(str(ignore))
        if not dry:
            write_durably(ignore, b"*\n")
        yield str(ignore)

    old, new = _recorded(root), json.dumps(record)
    if record and old != new:
        if not dry:
            write_durably(recorded, new.encode())
        if not is_stored:  # otherwise each controller has a file of its own
            diff.change(str(recorded), "content", old, new)
            yield str(recorded)


def main(
    directory: str, folders: Sequence[str], record: Mapping[str, str], is_stored: bool, dry: bool
) -> dict[str, object]:
    """`record` names the cluster and its region. Without one, the directory is not a cluster's."""
    root = Path(directory)
    try:
        changed = [path for name in ("", *folders) for path in _folder(root / name, dry=dry)]
        is_planned = dry and bool(changed)  # so nothing in it can be looked at or tried
        if not is_planned:
            changed += _files(root, record, is_stored=is_stored, dry=dry)
        is_due = dry and not changed and record and _recorded(root) != json.dumps(record)
    except OSError as error:
        hint = "check primacy_secrets_dir, and that you own the directory."
        raise Failure("SecretsUnavailable", f"cannot set up {root}: {error}.", hint) from error
    has_its_keys = has_keys(root, str(record.get("cluster")))
    result: dict[str, object] = {"changed": changed, "is_planned": is_planned, "has_keys": has_its_keys}
    return result | {"is_due": True} if is_due else result


if __name__ == "__main__":
    program.run(main)
