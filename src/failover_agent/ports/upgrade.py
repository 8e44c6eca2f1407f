"""The interface to the data directories of a major upgrade."""

from __future__ import annotations

from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from failover_agent.ports.postgres import Progress


@dataclass(frozen=True, slots=True)
class Prepared:
    """The upgrade for which the playbook has prepared this node."""

    from_version: int
    to_version: int
    bin_dir: Path  # the new version's programs
    data_dir: Path  # the new version's data directory
    hold_back: bool = False  # this standby keeps its old data


class MajorUpgrade(Protocol):
    """Builds the new version's data directory from hard links to the old one's files.

    From `upgrade` or `link` until `undo`, the old directory may lack its control file, and must not be
    started. Every call can be repeated after a crash, and raises UpgradeFailed.
    """

    def prepared(self) -> Prepared | None:
        """Return the prepared upgrade; None if there is none from the version that this agent runs."""

    def checkpoint(self) -> int:
        """Return the last checkpoint's LSN in the cleanly stopped old directory, as before `upgrade`."""

    def upgrade(self, progress: Progress) -> str:
        """Run pg_upgrade on the stopped primary, and return the new system identifier.

        Each attempt has a different identifier. After a failure, call `undo`.
        """

    def bundle(self) -> Path:
        """Return the file that standbys need for `link`. It exists once `upgrade` has returned."""

    def link(self, bundle: Path, progress: Progress) -> str:
        """Build the stopped standby's new directory, and return its system identifier.

        Refuses unless the standby stopped at the primary's last checkpoint. After a failure, call `undo`.
        """

    def built(self) -> str:
        """Return the system identifier of the complete and durable new directory; empty if there is none."""

    def undo(self) -> None:
        """Remove what `upgrade` or `link` built, so that the old version can start. Cheap if nothing was.

        Interrupts a call that another thread is in. Refuses after `switch`.
        """

    def switch(self) -> None:
        """Start the unit that installs the new version's files and restarts the agent, without waiting.

        An incomplete new directory is removed first, so that the node clones.
        """


class Bundles(Protocol):
    """The other nodes' results of `MajorUpgrade.bundle`."""

    def fetched(self, name: str, progress: Progress) -> AbstractContextManager[Path]:
        """Copy the bundle of node `name` to a local file, which is removed on exit. Raises UpgradeFailed."""
