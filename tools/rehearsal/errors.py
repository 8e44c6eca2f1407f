"""Expected errors of the fault tests."""

from __future__ import annotations


class RehearsalError(Exception):
    """An expected error, with a hint on what to try."""

    def __init__(self, message: str, *, hint: str) -> None:
        super().__init__(message)
        self.hint = hint

    def __str__(self) -> str:
        return f"{self.args[0]}\nHINT: {self.hint}"


class ClusterRunning(RehearsalError):
    """A cluster is already running."""


class MachineBusy(RehearsalError):
    """Other work on the machine would distort a benchmark."""


class NoCluster(RehearsalError):
    """No cluster is running."""


class BuildFailed(RehearsalError):
    """A playbook or a lab command failed."""


class CommandFailed(BuildFailed):
    """A lab command, or a command on a host, exited with an error. A timeout is not one."""


class WaitTimedOut(RehearsalError):
    """A wait timed out."""


class DeadEnd(RehearsalError):
    """An awaited condition can no longer come true."""


class LabGone(BuildFailed, DeadEnd):
    """The lab's daemon is not running."""


class UnusableHistory(RehearsalError):
    """A history lacks what a verdict needs."""
