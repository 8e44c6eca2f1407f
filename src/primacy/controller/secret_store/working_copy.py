"""The secrets directory as a working copy of the secret `primacy/CLUSTER/controller`.

`stored.json` records the version that the directory last agreed with, and a digest of each file. So a file
that was written and never stored, as after a crash, can be told from one that another controller has changed.

Invariant: a file's content is replaced only if Secrets Manager has had it, and a version in Secrets Manager
is replaced only by a controller that has merged it.
"""

from __future__ import annotations

import fcntl
import json
import os
import re
import time
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import asdict, dataclass
from pathlib import Path

from primacy.controller.aws import unless
from primacy.controller.secret_store import Refused, directory
from primacy.controller.secret_store.account import CURRENT, Account, Version
from primacy.controller.secret_store.directory import STATE, Entry, Files
from primacy_base.common.files import write_durably

BYTES_MAX = 65536
STALE_READ_PAUSES_S = (0.2, 0.5, 1.0, 2.0)
KNOWN_HOSTS = "ssh/known_hosts"  # SSH appends to it on every controller
ESSENTIAL = ("ca.key", "ssh/id_ed25519")  # without one of them, a directory is damaged
MOVE = "`primacy move-secrets`"


@dataclass(frozen=True, slots=True)
class State:
    secret: str  # region and name
    version: str
    digests: dict[str, str]


@contextmanager
def opened(account: Account, root: Path, *, wait: bool = True) -> Iterator[WorkingCopy]:
    """Lock the directory against other processes of this controller. It is created if it is missing."""
    directory.create(root)
    lock = os.open(root, os.O_RDONLY)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | (0 if wait else fcntl.LOCK_NB))
        yield WorkingCopy(account, root)
    finally:
        os.close(lock)


class WorkingCopy:
    """The directory and its secret. Methods raise Refused, or botocore's errors."""

    def __init__(self, account: Account, root: Path) -> None:
        self.account = account
        self.root = root
        self.secret = account.secret("controller")
        self._name = f"{account.region} {self.secret.name}"
        self.state = self._read_state()

    def fetch(self) -> bool:
        """Merge the secret into the directory, keeping unstored changes. False if the cluster is new."""
        if self.download():
            return True
        evidence = [f"{self.root / STATE}"] if self.state else self.account.remains()
        if evidence:
            raise self._missing(evidence)
        return False

    def download(self) -> bool:
        """Like `fetch`, but False whenever there is no secret."""
        version = self._current()
        if version is None:
            return False
        try:
            theirs = directory.unpack(version.value)
        except ValueError as error:
            self.secret.describe()  # refuses it if it is somebody else's
            hint = "move AWSCURRENT back to the previous version."
            raise Refused("SecretUnreadable", f"{self.secret.name} cannot be used: {error}.", hint) from error
        ours = directory.read(self.root)
        merged = self._merged(ours, theirs)
        self.root.chmod(0o700)
        directory.update(self.root, ours, merged)
        self._record(version.id, theirs)
        return True

    def store(self) -> bool:
        """Store the directory if it has changed, unless the secret has changed too. True if it was stored."""
        files = directory.read(self.root)
        if self.state and _digests(files) == self.state.digests:
            return False
        packed = directory.pack(files)
        if len(packed) > BYTES_MAX:
            raise self._too_large(files, len(packed))
        replaces = self.state.version if self.state else self._reclaim()
        version = f"{_serial(replaces or '') + 1:010d}-{uuid.uuid4().hex}"
        self._record(self.secret.write(packed, replaces, version), files)
        self._read_back(Version(version, packed))
        return True

    def check_current(self) -> None:
        """Raise Refused if another controller has stored a version since this one was fetched."""
        version = self._current()
        if version is None or self.state is None or version.id != self.state.version:
            raise self.secret.changed_meanwhile()

    def forget(self) -> None:
        """Make it an ordinary directory."""
        (self.root / STATE).unlink(missing_ok=True)
        self.state = None

    def _reclaim(self) -> str | None:
        """Return the version that a first store replaces: that of a deleted secret, which keeps its name."""
        described = self.secret.describe()
        if described is None:
            return None
        if not described.is_deleted:
            raise self.secret.changed_meanwhile()
        self.secret.restore()
        return described.labels[CURRENT]

    def _read_back(self, stored: Version) -> None:
        """Raise Refused if the version has other content. It may take long to appear, which is no error."""
        for pause_s in (0, *STALE_READ_PAUSES_S):
            time.sleep(pause_s)
            found = unless(self.secret.read, "ResourceNotFoundException")
            if found and found.id == stored.id and found != stored:
                hint = f"keep {self.root}, which is the only good copy, and check the AWS endpoint."
                raise Refused("SecretUnreadable", f"{self.secret.name} is not what was just stored.", hint)
            if found and _serial(found.id) >= _serial(stored.id):
                return

    def _current(self) -> Version | None:
        """Read the secret. Reads are eventually consistent, and an older version would undo stored files."""
        serial = _serial(self.state.version) if self.state else 0
        for pause_s in (*STALE_READ_PAUSES_S, 0):
            version = self.secret.read()
            if version is None or not 0 < _serial(version.id) < serial:
                return version
            time.sleep(pause_s)
        raise Refused(
            "SecretOutdated",
            f"{self.secret.name} is older than the version that {self.root} has seen. Nothing was changed.",
            "run this again. If the secret was rolled back or recreated on purpose, move the directory away.",
        )

    def _merged(self, ours: Files, theirs: Files) -> dict[str, Entry]:
        base = self.state.digests if self.state else {}
        is_damaged = any(name in base and name not in ours for name in ESSENTIAL)
        merged = {}
        conflicts = []
        for name in sorted({*ours, *theirs}):
            mine = ours.get(name)
            other = theirs.get(name)
            i_changed, they_changed = (_digest(one) != base.get(name) for one in (mine, other))
            if not i_changed or (mine is None and (they_changed or is_damaged)):
                chosen = other
            elif (mine and other and mine.content == other.content) or (self.state and not they_changed):
                chosen = other if they_changed else mine
            elif mine and name == KNOWN_HOSTS:
                chosen = _with_lines_of(mine, other)
            elif mine and mine.content is None and other is None:
                chosen = mine
            else:
                conflicts.append(name)
                continue
            if chosen:
                merged[name] = chosen
        if conflicts:
            raise Refused(
                "SecretsConflict",
                f"these files in {self.root} were never stored, and {self.secret.name} has changed since they"
                f" were written: {', '.join(conflicts)}. Nothing was changed.",
                "move them out of the directory and run this again, which fetches the stored ones.",
            )
        return merged

    def _read_state(self) -> State | None:
        try:
            state = State(**json.loads((self.root / STATE).read_text()))
        except FileNotFoundError:
            return None
        except (ValueError, TypeError) as error:
            raise Refused(
                "WorkingCopyDamaged", f"{self.root / STATE} cannot be read.", "delete it."
            ) from error
        if state.secret != self._name:
            raise Refused(
                "WorkingCopyOfAnotherCluster",
                f"{self.root} is a copy of '{state.secret}', but the inventory names '{self._name}'.",
                "check primacy_cluster and primacy_region. Each cluster needs its own primacy_secrets_dir.",
            )
        return state

    def _record(self, version: str, files: Files) -> None:
        state = State(self._name, version, _digests(files))
        if state != self.state:
            write_durably(self.root / STATE, json.dumps(asdict(state), indent=1))
            self.state = state

    def _missing(self, evidence: list[str]) -> Refused:
        found = "is scheduled for deletion" if self.secret.describe() else "does not exist"
        return Refused(
            "SecretMissing",
            f"the secret {self.secret.name} {found} in {self.account.region}, but the cluster is not new:"
            f" there is {', '.join(evidence[:3])}. Nothing was changed.",
            f"check your AWS account. {MOVE} stores the secrets, on the controller that has them. If the"
            f" cluster is gone for good, delete {self.root}.",
        )

    def _too_large(self, files: Files, size: int) -> Refused:
        largest = sorted(files, key=lambda name: -len(directory.pack({name: files[name]})))[:3]
        return Refused(
            "SecretsTooLarge",
            f"{self.root} compresses to {size} bytes, and a secret holds {BYTES_MAX}. Nothing was stored. The"
            f" largest files are {', '.join(largest)}.",
            "move files of your own, and the certificates of hosts that no longer exist, out of it.",
        )


def _serial(version: str) -> int:
    """Return the number with which our version IDs begin, or 0 for a version that somebody else wrote."""
    found = re.fullmatch(r"(\d{10})-[0-9a-f]{32}", version)
    return int(found[1]) if found else 0


def _digest(entry: Entry | None) -> str | None:
    return entry.digest if entry else None


def _digests(files: Files) -> dict[str, str]:
    return {name: entry.digest for name, entry in sorted(files.items())}


def _with_lines_of(mine: Entry, other: Entry | None) -> Entry:
    lines = (line for entry in (other, mine) if entry for line in (entry.content or b"").splitlines())
    return Entry(mine.mode, b"".join(line + b"\n" for line in dict.fromkeys(lines)))
