"""Finds the partner's inventory from plain files alone, so that it works while a region is down."""

from __future__ import annotations

import configparser
import contextlib
import os
import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from . import definitions

_INVENTORY_DIR = re.compile(r"^{{ *inventory_dir *}}/")


def sources_or_default(sources: Sequence[str]) -> list[str]:
    """Return the sources, or else those of ANSIBLE_INVENTORY or of the ansible.cfg in effect."""
    if sources:
        return list(sources)
    if named := os.environ.get("ANSIBLE_INVENTORY"):
        return named.split(",")

    file = Path(os.environ.get("ANSIBLE_CONFIG") or "ansible.cfg")
    config = configparser.ConfigParser(interpolation=None, inline_comment_prefixes=(";",))
    with contextlib.suppress(configparser.Error, UnicodeError):
        config.read(file)
    listed = config.get("defaults", "inventory", fallback="").split(",")
    return [str(file.parent / Path(one.strip()).expanduser()) for one in listed if one.strip()]


def written(sources: Sequence[str]) -> dict[str, Any]:
    """Return the variables of the group all as they are written: every value is text, or a template."""
    values: dict[str, Any] = {}
    with contextlib.suppress(OSError):
        for file in definitions.plain_files(sources_or_default(sources)):
            if file.entity == "all":
                values |= file.values
    return values


def named(sources: Sequence[str]) -> Mapping[str, Any]:
    """Return `primacy_partner` as it is written. Empty if there is none, or all of it is a template."""
    partner = written(sources).get("primacy_partner")
    return partner if isinstance(partner, dict) and partner.get("cluster") else {}


def find(sources: Sequence[str]) -> tuple[str, ...]:
    """Return the partner's inventory: the one in `primacy_partner`, or else the only one nearby that fits."""
    partner = named(sources)
    own = definitions.directories(sources_or_default(sources))
    if not partner or not own:
        return ()

    if stated := [path for path in _paths(partner.get("inventory"), own) if _is(path, partner)]:
        return (str(stated[0]),)

    nearby = [path.parent for path in _paths(partner.get("secrets_dir"), own)]
    for directory in own:
        with contextlib.suppress(OSError):
            nearby += _joined(directory, "..").glob("[!.]*")
    fitting = {path.resolve(): path for path in nearby if _is(path, partner)}
    return tuple(map(str, fitting.values())) if len(fitting) == 1 else ()


def _paths(text: object, directories: Sequence[Path]) -> list[Path]:
    """Return what a path in a variable may mean. A relative one begins at the inventory's directory."""
    if not isinstance(text, str) or not text:
        return []
    return [_joined(one, os.path.expanduser(_INVENTORY_DIR.sub("", text))) for one in directories]  # noqa: PTH111


def _joined(directory: Path, relative: str) -> Path:
    """Return the path without `..`, in the operator's own spelling unless a symbolic link forbids that."""
    exact = (directory / relative).resolve()
    short = Path(os.path.normpath(directory / relative))
    return short if short.resolve() == exact else exact


def _is(path: Path, partner: Mapping[str, Any]) -> bool:
    """True if this is the inventory of the partner, by its name and its region."""
    try:
        values = written([str(path)]) if path.is_dir() else {}
    except OSError:
        return False
    found = (values.get("primacy_cluster"), values.get("primacy_region"))
    return found == (partner["cluster"], partner.get("region"))
