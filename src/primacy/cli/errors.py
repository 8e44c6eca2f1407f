"""The errors that `primacy` prints with a hint instead of a traceback."""

from __future__ import annotations

import click

from primacy.cli.text import printable


class Failure(click.ClickException):
    """A foreseen failure, and what to do about it."""

    def __init__(self, message: str, *, hint: str) -> None:
        super().__init__(message)
        self.hint = hint

    def format_message(self) -> str:
        return "\n".join(map(printable, f"{self.message}\nHINT: {self.hint}".split("\n")))


class InventoryUnreadable(Failure):
    """Ansible failed to read the inventory, for example because EC2's API does not answer."""


class Unreachable(Failure):
    """A host did not answer. Unless this is an `Interrupted`, nothing was started on it."""

    def __init__(self, host: str, why: str, *, hint: str = "") -> None:
        super().__init__(
            f"{host}: {why}",
            hint=hint or "Check that the instance is running and that Ansible can connect to it.",
        )
        self.host, self.why = host, why


class HostKeyRejected(Unreachable):
    """A host's key is not the one in the inventory's known_hosts file."""


class Interrupted(Unreachable):
    """A command was sent but did not report its end, so it may have run or may still be running."""


class SessionLost(Interrupted):
    """The connection was lost under a program that had our input and output."""

    exit_code = 255  # as ssh's, and distinct from the program's own failures


class NoMonitor(Unreachable):
    """The node answers, but its monitor does not."""
