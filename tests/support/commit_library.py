"""The library primacy_commit, compiled as the role does it, for the contract tests' servers."""

from __future__ import annotations

import fcntl
import hashlib
import shutil
import tempfile
from functools import cache
from pathlib import Path

from ec2_lab.image import conda_forge
from primacy_base.hosts import install_library
from tests.support.postgres_versions import CACHE, create_cache, major_version

SOURCE = Path(__file__).parents[2] / "roles/postgresql/files/primacy_commit.c"


@cache
def built_for(bin_dir: Path) -> Path:
    """Return the library for these programs, after building it once for each source."""
    source = SOURCE.read_text()
    digest = hashlib.sha256(f"{bin_dir}{source}".encode()).hexdigest()[:16]
    library = CACHE / f"primacy_commit-{digest}.so"

    create_cache()
    with (CACHE / "library.lock").open("w") as lock, tempfile.TemporaryDirectory() as directory:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not library.exists():
            root = Path(directory)
            if missing := install_library.compiler_packages():
                install_library.unpack(missing, root)
            built = install_library.compile_with(root, source, _headers(bin_dir, root))
            shutil.copy(built, library.with_suffix(".partial"))
            library.with_suffix(".partial").rename(library)
    return library


def _headers(bin_dir: Path, root: Path) -> Path:
    version = major_version(bin_dir)
    of_debian = f"usr/include/postgresql/{version}/server"
    if not bin_dir.is_relative_to(CACHE):
        install_library.unpack([f"postgresql-server-dev-{version}"], root)
        return root / of_debian

    prefix = CACHE / bin_dir.relative_to(CACHE).parts[0]
    if (prefix / of_debian).exists():
        return prefix / of_debian
    return conda_forge.copy_headers(prefix, root / of_debian)
