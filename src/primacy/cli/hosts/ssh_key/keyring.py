"""The SSH keys in the secrets directory.

ssh/id_ed25519    the key that the inventory uses
ssh/rotation/     every key that a host may have, from the start of a rotation until one is complete
"""

from __future__ import annotations

import hashlib
import shutil
import tempfile
from dataclasses import dataclass
from pathlib import Path

from primacy.cli.cluster.keys import openssh
from primacy.controller.read_cluster import SECRETS_LOST, has_secrets
from primacy.controller.secret_store import directory
from primacy_base.common.files import remove_durably, sync_directory, write_durably
from primacy_base.inventory.ssh_keys import key_in


@dataclass(frozen=True, slots=True)
class Key:
    public: str  # TYPE BASE64
    file: Path  # of the private key, which may be lost


class Keyring:
    """Every method raises OSError."""

    def __init__(self, secrets_dir: Path) -> None:
        self._root = secrets_dir
        self._kept = secrets_dir / "ssh/rotation"
        self.current_file = secrets_dir / "ssh/id_ed25519"

    def current(self) -> Key | None:
        """Return the inventory's key, unless it is missing, is damaged or has a passphrase."""
        public = key_in(openssh("ssh-keygen", "-y", "-P", "", "-f", str(self.current_file)).stdout)
        return Key(public, self.current_file) if public else None

    def kept(self) -> list[Key]:
        return [
            Key(key_in(file.read_text()), file.with_suffix("")) for file in sorted(self._kept.glob("*.pub"))
        ]

    def create(self) -> None:
        """Create the directory in which ssh records the hosts' keys."""
        directory.create(self._root)
        self.current_file.parent.mkdir(mode=0o700, exist_ok=True)

    def keep(self, public_line: str, private: Path | None = None) -> Key:
        public = key_in(public_line)
        file = self._kept / hashlib.sha256(public.encode()).hexdigest()[:16]
        self._kept.mkdir(mode=0o700, exist_ok=True)
        sync_directory(self._kept.parent)
        if private:
            write_durably(file, private.read_bytes())
        write_durably(file.with_suffix(".pub"), public_line)
        return Key(public, file)

    def generate(self, comment: str) -> Key:
        with tempfile.TemporaryDirectory() as scratch:
            file = Path(scratch, "key")
            done = openssh("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", comment, "-f", str(file))
            if done.returncode:
                raise OSError(f"ssh-keygen failed: {done.stderr.strip()}")
            return self.keep(file.with_suffix(".pub").read_text(), file)

    def use(self, key: Key) -> None:
        """Make it the inventory's key. ssh does without the .pub file, but fails with another key's."""
        public_file = self.current_file.with_suffix(".pub")
        if not has_secrets(self._root):  # or site.yml would go on to make a CA that no host trusts
            write_durably(self._root / SECRETS_LOST, "See docs/how-to/rotation.md.\n")
        remove_durably(public_file)
        write_durably(self.current_file, key.file.read_bytes())
        write_durably(public_file, key.file.with_suffix(".pub").read_bytes())

    def forget_kept(self) -> None:
        shutil.rmtree(self._kept)
