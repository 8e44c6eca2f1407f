"""Recognizes a copy of the secrets directory from before a rotation of certificates."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from ..common.errors import Failure


def problems(folder: Path, node: str, found: Mapping[str, Any]) -> Iterator[Failure]:
    """Compare with the output of `read_node`. Installing such a copy would cut the node off."""
    trusted = folder / "ca.crt"
    ours, its = (
        _certificates(trusted.read_text() if trusted.is_file() else ""),
        _certificates(found["authorities"]),
    )
    if ours and its and ours.isdisjoint(its):
        yield Failure(
            "SecretsOutdated",
            f"{node} trusts no authority of {trusted}.",
            "use the secrets directory from which the authority was last rotated. If it is the node that is"
            " outdated, add `-e check_may_differ=primacy_secrets_dir`.",
        )
    named = {file: file.read_text() for file in sorted(folder.glob(f"*/{node}.key"))}
    if gone := [str(file) for file, key in named.items() if key.startswith("/") and key not in found["keys"]]:
        yield Failure(
            "SecretsOutdated",
            f"{node} no longer has the keys named in {', '.join(gone)}.",
            "use the secrets directory of the last rotation, or delete these files: `primacy apply` then"
            " makes new keys.",
        )


def _certificates(bundle: str) -> set[str]:
    return {"".join(body.split()) for body in re.findall(r"BEGIN CERTIFICATE-----([^-]+)", bundle)}
