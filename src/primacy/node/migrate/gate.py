"""The interface that stops and admits the clients of one side of a migration."""

from __future__ import annotations

from typing import Protocol


class Gate(Protocol):
    """A switch calls `close` and `give` on one side, then `open` on the other.

    Every method raises MigrationFailed, and can be repeated by another process after a crash.
    """

    def close(self) -> None:
        """Stop this side's clients, until `reopen` or `give`."""

    def reopen(self) -> bool:
        """Undo `close`. False if `give` has taken effect; after True, no earlier `give` can."""

    def give(self) -> None:
        """Give the clients up. Fails unless they have been stopped without a break since `close`."""

    def open(self) -> None:
        """Admit the clients that the other side has given up."""
