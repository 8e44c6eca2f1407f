"""The files of a checkout as Git sees them, committed or not."""

from __future__ import annotations

import contextlib
import hashlib
import subprocess
from pathlib import Path

from .features import ROOT


class GitFailed(Exception):
    """Git does not know the checkout or a commit."""


def _git(root: Path, *words: str) -> str:
    done = subprocess.run(("git", *words), cwd=root, capture_output=True, text=True, timeout=60)
    if done.returncode:
        raise GitFailed(f"git {' '.join(words)} failed: {done.stderr.strip()}")
    return done.stdout


def _names(root: Path, command: str, *words: str) -> set[str]:
    return set(_git(root, command, "-z", *words).split("\0")) - {""}


def files(root: Path = ROOT) -> list[str]:
    """Return the files that `git add --all` would commit."""
    if not (names := _names(root, "ls-files", "--cached", "--others", "--exclude-standard")):
        raise GitFailed(f"{root} is in a directory that another Git repository ignores")
    return sorted(name for name in names if (root / name).is_symlink() or (root / name).is_file())


def tree(root: Path = ROOT) -> str:
    """Return a digest of all files. Committing does not change it, and every clone has the same."""
    digest = hashlib.sha256()
    for name in files(root):
        path = root / name
        content = bytes(path.readlink()) if path.is_symlink() else path.read_bytes()
        digest.update(f"{name}\0{path.lstat().st_mode & 0o100}\0{len(content)}\0".encode() + content)
    return digest.hexdigest()[:12]


def change_times(root: Path = ROOT) -> dict[str, int]:
    """Return when each file last changed. Unlike the tree, this shows an edit that was undone."""
    return {name: (root / name).lstat().st_ctime_ns for name in files(root)}


def last_pushed(root: Path = ROOT) -> str:
    """Return the newest commit that the upstream branch has too, or else the main branch; or HEAD."""
    for branch in ("@{upstream}", "origin/HEAD", "main"):
        with contextlib.suppress(GitFailed):
            return _git(root, "merge-base", "HEAD", branch)[:12]
    return "HEAD"


def committed_at(commit: str, root: Path = ROOT) -> int:
    return int(_git(root, "log", "-1", "--format=%ct", f"{commit}^{{commit}}", "--"))


def changed_since(commit: str, root: Path = ROOT) -> list[str]:
    """Return the files that were added, changed or deleted since `commit`, a renamed one by both names."""
    differing = _names(
        root, "diff", "--name-only", "--no-renames", "--relative", f"{commit}^{{commit}}", "--"
    )
    return sorted(differing | _names(root, "ls-files", "--others", "--exclude-standard"))
