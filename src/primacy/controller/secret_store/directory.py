"""The secrets directory as a value: read it, write it, and pack it into a compressed tar archive."""

from __future__ import annotations

import hashlib
import io
import lzma
import os
import tarfile
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path, PurePosixPath

from primacy_base.common.files import write_durably

STATE = "stored.json"  # not hidden, so that `rm *` removes it together with the files that it lists
LOCAL = (STATE, ".gitignore", "cluster.json")  # each controller writes its own
TEMPORARY = ("*.half", "*.ansible_lockfile", ".ansible_tmp*", ".*.swp")


@dataclass(frozen=True, slots=True)
class Entry:
    """A file, or a directory if it has no content."""

    mode: int
    content: bytes | None

    @property
    def digest(self) -> str:
        kind = "directory" if self.content is None else hashlib.sha256(self.content).hexdigest()
        return f"{self.mode:o} {kind}"


Files = Mapping[str, Entry]


def read(root: Path) -> dict[str, Entry]:
    """Return everything under `root` by relative path. Raises OSError if a part cannot be read."""

    def fail(error: OSError) -> None:
        raise error

    found = {}
    for parent, directories, files in os.walk(root, onerror=fail, followlinks=True):
        for path in (Path(parent, name) for name in (*directories, *files)):
            is_local = path.parent == root and path.name in LOCAL
            if not is_local and not any(map(path.match, TEMPORARY)) and not path.is_socket():
                content = None if path.is_dir() else path.read_bytes()
                found[str(path.relative_to(root))] = Entry(path.stat().st_mode & 0o777, content)
    return found


def create(root: Path) -> None:
    """Create the directory if it is missing, and make Git ignore it."""
    root.mkdir(mode=0o700, parents=True, exist_ok=True)
    if not (root / ".gitignore").exists():
        write_durably(root / ".gitignore", b"*\n")


def update(root: Path, old: Files, new: Files) -> None:
    """Change `root` from `old` to `new`, one file at a time."""
    for name in sorted(old.keys() - new.keys(), reverse=True):
        if old[name].content is not None:
            (root / name).unlink()
        elif not any((root / name).iterdir()):
            (root / name).rmdir()
    for name, entry in sorted(new.items()):
        if entry == old.get(name):
            continue
        path = root / name
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        if entry.content is None:
            path.mkdir(exist_ok=True)
            path.chmod(entry.mode)
        else:
            write_durably(path, entry.content, mode=entry.mode)


def pack(files: Files) -> bytes:
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        for name, entry in sorted(files.items()):
            member = tarfile.TarInfo(name)
            member.mode = entry.mode
            member.size = len(entry.content or b"")
            member.type = tarfile.DIRTYPE if entry.content is None else tarfile.REGTYPE
            tar.addfile(member, io.BytesIO(entry.content or b""))
    return lzma.compress(archive.getvalue())


def unpack(packed: bytes) -> dict[str, Entry]:
    """Raises ValueError if this is no archive, or if it names something outside the directory."""
    found = {}
    try:
        with tarfile.open(fileobj=io.BytesIO(lzma.decompress(packed)), mode="r:") as tar:
            for member in tar:
                path = PurePosixPath(member.name)
                if path.is_absolute() or ".." in path.parts or not (member.isfile() or member.isdir()):
                    raise ValueError(f"it holds {member.name!r}, which is no file of the directory")
                file = tar.extractfile(member)
                if str(path) not in (".", *LOCAL):
                    found[str(path)] = Entry(member.mode & 0o777, file.read() if file else None)
    except (lzma.LZMAError, tarfile.TarError) as error:
        raise ValueError("it is no .tar.xz archive") from error
    return found
