"""Reads the secrets that a bundle must not contain."""

from __future__ import annotations

from pathlib import Path

KEY_LINE = 24  # the shortest line of a key file that is searched for


def in_directory(directory: Path) -> tuple[set[str], list[str]]:
    """Return the secrets in the controller's secrets directory, and the paths that could not be read."""
    found: set[str] = set()
    if not (directory / "passwords").is_dir():
        return found, [str(directory / "passwords")]
    passwords = {*directory.glob("passwords/**/*"), directory / "bootstrap-token", directory / "corosync-key"}
    unread = []
    for path in sorted({*passwords, *directory.rglob("*")}):
        try:
            text = path.read_text(errors="replace") if path.is_file() else ""
        except OSError:
            unread.append(str(path))
            continue
        if path in passwords:  # Ansible's password lookup may append a salt
            found |= {line.partition(" salt=")[0].strip() for line in text.splitlines()}
        elif "PRIVATE KEY-----" in text:
            found |= {line for line in text.splitlines() if len(line) >= KEY_LINE and "-----" not in line}
    return found, unread
