"""Adds and revokes keys in a host's authorized_keys. Lines that others have written stay as they are.

This file is sent alone, by SSH or as user data, so it is short and imports only the standard library.
"""

import json
import os
import sys
from collections.abc import Sequence
from pathlib import Path

DECLARED = " primacy_ssh_public_keys"  # ends the lines that come from that setting


def has_key(line: str, keys: Sequence[str]) -> bool:
    return not line.lstrip().startswith("#") and any(key.split()[1] in line.split() for key in keys)


def read(path: Path) -> list[str]:
    return [os.fsdecode(line) for line in path.read_bytes().splitlines()] if path.exists() else []


def write(path: Path, lines: Sequence[str]) -> None:
    """Replace the file atomically and durably. What is new gets the owner of the directory above."""
    path = path.resolve()
    model = next(one for one in (path, *path.parents) if one.exists()).stat()
    if not path.parent.exists():
        path.parent.mkdir(mode=0o700)
        os.chown(path.parent, model.st_uid, model.st_gid)

    half = path.with_name(f".{path.name}.half")
    half.unlink(missing_ok=True)
    with half.open("xb") as file:
        os.fchmod(file.fileno(), model.st_mode & 0o777 if path.exists() else 0o600)
        os.fchown(file.fileno(), model.st_uid, model.st_gid)
        file.writelines(os.fsencode(f"{line}\n") for line in lines)
        file.flush()
        os.fsync(file.fileno())
    half.replace(path)

    directory = os.open(path.parent, os.O_RDONLY)
    os.fsync(directory)
    os.close(directory)


def update(
    files: Sequence[str],
    declared: Sequence[str] | None = None,
    add: Sequence[str] = (),
    revoke: Sequence[str] = (),
    marker: str = "",
    check_mode: bool = False,
) -> list[str]:
    """Add keys to the first file, and revoke keys in all. Returns the changes.

    With a `marker` file, that happens only once: user data runs at every boot, and may be outdated by then.
    """
    if marker and Path(marker).exists():
        return []

    changes = []
    for name in files:
        path = Path(name).expanduser()
        old = read(path)
        new = old
        if name == files[0]:
            new = new + [key for key in add if not any(has_key(line, [key]) for line in old)]
        if name == files[0] and declared is not None:
            new = [line for line in new if not line.endswith(DECLARED)] + [key + DECLARED for key in declared]
        new = [line for line in new if not has_key(line, revoke)]

        changes += [f"{path}: key: {line} -> none" for line in old if line not in new]
        changes += [f"{path}: key: none -> {line}" for line in new if line not in old]
        if set(new) != set(old) and not check_mode:
            write(path, new)

    if marker:
        write(Path(marker), [])
    return changes


if __name__ == "__main__":
    sys.stdout.buffer.writelines(os.fsencode(f"{line}\n") for line in update(**json.loads(sys.argv[1])))
