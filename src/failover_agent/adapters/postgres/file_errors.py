"""Reports a failed change to one of PostgreSQL's files."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from failover_agent.errors import PostgresFailed


@contextmanager
def changing(what: object, verb: str = "changed") -> Iterator[None]:
    """Convert an OSError to PostgresFailed, which says that `what` could not be changed."""
    try:
        yield
    except OSError as error:
        raise PostgresFailed(
            f"{what} could not be {verb}: {error.strerror or error}",
            hint="Check whether the disk is full or mounted read-only.",
        ) from error
