"""Writes the archive under a temporary name, searches it for secrets, and only then gives it its name."""

from __future__ import annotations

import io
import tarfile
import tempfile
import time
from collections.abc import Mapping
from pathlib import Path

from primacy.cli.console.errors import Failure, not_written
from primacy_base.common.files import sync_file
from primacy_base.common.redaction.secrets import Secrets

TOP = "primacy-bundle"


def check_place(file: Path) -> None:
    """Raise Failure if `file` cannot be written, before any host is asked."""
    try:
        if file.exists() and not file.is_file():
            hint = "Name a file, such as bundle.tar.gz."
            raise Failure("CannotWrite", f"{file} is not a regular file", hint)
        tempfile.TemporaryFile(dir=file.parent).close()
    except OSError as error:
        raise not_written(file, error) from error


def write(file: Path, files: Mapping[str, str], secrets: Secrets, *, overwrite: bool) -> None:
    """Create `file`, readable by its owner only. Raises Failure, leaving an existing file as it was."""
    try:
        with tempfile.TemporaryDirectory(dir=file.parent, prefix=".primacy-bundle-") as directory:
            draft = Path(directory, "bundle")
            draft.touch(0o600)
            _pack(draft, files)
            _search(draft, secrets)
            if not overwrite:
                file.touch(0o600, exist_ok=False)  # it may have appeared while the hosts were asked
            draft.replace(file)
    except OSError as error:
        raise not_written(file, error) from error


def _pack(draft: Path, files: Mapping[str, str]) -> None:
    with tarfile.open(draft, "w:gz") as tar:
        for name, text in sorted(files.items()):
            data, member = text.encode(errors="replace"), tarfile.TarInfo(f"{TOP}/{name}")
            member.size, member.mtime = len(data), int(time.time())
            tar.addfile(member, io.BytesIO(data))
    sync_file(draft)


def _search(draft: Path, secrets: Secrets) -> None:
    with tarfile.open(draft) as tar:
        for member in tar:
            content = tar.extractfile(member)
            assert content is not None, "only regular files were added"
            if secrets.occur_in(content.read().decode()):
                message = f"{member.name} still contains a secret, so no archive was written"
                hint = "This is a bug in primacy. Report it with this message."
                raise Failure("SecretNotRemoved", message, hint)
