"""Digests of what decides a part's calls: variables, the files that they name, secrets and release."""

from __future__ import annotations

import hashlib
import json
import os
from collections.abc import Iterable, Mapping
from functools import cache
from pathlib import Path
from typing import TypedDict

from ..hosts import answers
from . import reads

CODE = ("playbooks", "plugins", "roles", "src/failover_agent", "src/primacy", "src/primacy_base")
# Every run may rewrite these, and no part reads them.
BOOKKEEPING = ("known_hosts", "known_hosts.old", "stored.json", ".lock")
PASSWORDS = "passwords/"
LONGEST_PATH = 4096
LARGEST_FILE = 1 << 20  # that is read


class Variable(TypedDict):
    """A variable of one host, as it is outside any role but `primacy`."""

    written: str  # the digest of its definition
    value: str | None  # and of what that yields; "" if that fails, and None if it was not tried
    is_derived: bool  # it is one of Primacy's templates
    mentions: list[str]  # the words of a definition that is a template


def digest(value: object) -> str:
    text = json.dumps(answers.plain(value), sort_keys=True)
    return hashlib.sha256(text.encode()).hexdigest()[:24]


def digests(values: Mapping[str, object]) -> dict[str, str]:
    return {name: digest(value) for name, value in values.items()}


def with_files(value: object, secrets_dir: Path) -> str:
    """Return a digest that covers the files which the value's strings name."""
    paths = (text for text in reads.strings(value) if len(text) < LONGEST_PATH and "\n" not in text)
    return digest([value, [_of_file(secrets_dir, text) for text in paths]])


@cache
def _of_file(secrets_dir: Path, name: str) -> list[str]:
    places = {os.path.expanduser(name), os.path.join(secrets_dir, name)}  # noqa: PTH111, PTH118  # any text
    return sorted(_content(Path(place)) for place in places if os.path.isfile(place))  # noqa: PTH113


def _content(file: Path) -> str:
    try:
        if (status := file.stat()).st_size > LARGEST_FILE:
            return f"{status.st_size} {status.st_mtime_ns}"
        return hashlib.sha256(file.read_bytes()).hexdigest()[:24]
    except OSError as error:
        return type(error).__name__


def secrets(directory: Path) -> dict[str, str]:
    """Return a digest of each entry of the secrets directory, with its mode."""
    found = {".": f"{directory.stat().st_mode:o}"}
    for path in directory.rglob("*", recurse_symlinks=True):
        if path.exists() and not path.name.endswith(BOOKKEEPING):
            content = _content(path) if path.is_file() else ""
            found[str(path.relative_to(directory))] = f"{path.stat().st_mode:o} {content}"
    return found


def changed_secrets(then: Mapping[str, str], now: Mapping[str, str]) -> list[str]:
    """A new password does not count: a part that uses it also reads the variable that names it."""
    new_passwords = {name for name in now.keys() - then.keys() if name.startswith(PASSWORDS)}
    return sorted(set(differing(then, now)) - new_passwords)


def differing(then: Mapping[str, object], now: Mapping[str, object]) -> Iterable[str]:
    return (name for name in sorted({*then, *now}) if then.get(name) != now.get(name))


def release(collection: Path) -> str:
    """Return a digest of the files that site.yml runs or installs, without what Python and editors leave."""
    found = (file for directory in CODE for file in (collection / directory).rglob("[!.]*"))
    files = sorted(file for file in found if file.is_file() and file.parent.name != "__pycache__")
    return hashlib.sha256(b"\0".join(file.read_bytes() for file in files)).hexdigest()
