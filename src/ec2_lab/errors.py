"""The lab's expected errors, each with a hint."""

from __future__ import annotations


class LabError(Exception):
    """An expected error. The message names the object and value; the hint says what to try."""

    def __init__(self, message: str, *, hint: str) -> None:
        super().__init__(message)
        self.hint = hint

    def __str__(self) -> str:
        return f"{self.args[0]}\nHINT: {self.hint}"


class NoSuchHost(LabError):
    """No instance has this name or id."""


class NoSuchLab(LabError):
    """No lab of this name is up."""


class NoSuchFrozenRegion(LabError):
    """No frozen region has this name."""


class FrozenRegionExists(LabError):
    """The name belongs to another frozen region."""


class FrozenRegionOutdated(LabError):
    """The host image or the lab's code is no longer the one that the region was saved with."""


class MachineMissing(LabError):
    """This machine lacks something the lab needs: root, a program, a kernel feature or disk space."""


class CommandFailed(LabError):
    """A system command that the lab ran (ip, nft, mount …) failed."""
