"""The file in which our plugins tell `primacy` what a playbook does, as one JSON object per line.

Ansible's output cannot carry that: since ansible-core 2.22, it masks every value that a vault file contains.
"""

from __future__ import annotations

import json
import os
from collections.abc import Iterator
from pathlib import Path
from typing import IO, Any

VARIABLE = "PRIMACY_EVENTS_FILE"


def emit(kind: str, **fields: object) -> bool:
    """Append an event. Returns False if `primacy` does not follow this run."""
    if not (name := os.environ.get(VARIABLE)):
        return False
    with Path(name).open("ab") as file:
        file.write(json.dumps({"kind": kind, **fields}).encode() + b"\n")
    return True


def unread(file: IO[bytes]) -> Iterator[dict[str, Any]]:
    """Yield the events after the file's position that have been written completely."""
    while (line := file.readline()).endswith(b"\n"):
        yield json.loads(line)
    file.seek(-len(line), os.SEEK_CUR)
