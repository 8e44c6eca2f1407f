"""The errors that `primacy` prints with a hint instead of a traceback."""

from __future__ import annotations

import contextlib
import signal
from collections.abc import Iterator

import click

from primacy.cli.console.text import printable
from primacy_base.common import errors


class Failure(errors.Failure, click.ClickException):  # type: ignore[misc]  # both set `message`, alike
    """A foreseen failure. Click prints it, and exits with 1."""

    is_answered = False  # with --json: the command has printed a document of its own for it

    @classmethod
    def parse(cls, text: str) -> Failure:
        """Return the failure whose text is `Name: message HINT: hint`."""
        name, _, rest = text.partition(": ")
        message, _, hint = rest.partition(" HINT: ")
        return cls(name, message, hint[:1].upper() + hint[1:])

    def with_hint(self, hint: str) -> Failure:
        """Return a plain Failure with the same name and message."""
        return Failure(self.name, self.message, hint)

    def format_message(self) -> str:
        return "\n".join(map(printable, f"{self.name}: {self.message}\nHINT: {self.hint}".split("\n")))


class InventoryUnreadable(Failure):
    """Ansible failed to read the inventory, for example because EC2's API does not answer."""


class Unreachable(Failure):
    """A host did not answer. Unless this is an `Interrupted`, nothing was started on it."""

    def __init__(self, host: str, why: str, hint: str = "") -> None:
        hint = hint or "Check that the instance is running and that Ansible can connect to it."
        super().__init__(type(self).__name__, f"{host}: {why}", hint)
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


class Canceled(KeyboardInterrupt):
    """Ctrl-C, after the program that was running has ended. If no command handles it, it is printed."""

    def __init__(self, message: str, hint: str) -> None:
        super().__init__(message)
        self.failure = Failure("Canceled", message, hint)
        self.failure.exit_code = 128 + signal.SIGINT  # type: ignore[misc]  # Click reads the instance


@contextlib.contextmanager
def reported() -> Iterator[None]:
    """Turn the failures of the controller's programs into those that Click prints."""
    try:
        yield
    except errors.Failure as failure:
        raise Failure(failure.name, failure.message, failure.hint) from None


def not_written(file: object, error: OSError, hint: str = "") -> Failure:
    hint = hint or "Name a new file in an existing directory that you can write to."
    return Failure("CannotWrite", f"cannot write {file}: {error.strerror or error}", hint)
