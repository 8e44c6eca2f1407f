"""A plain server that can be restarted with another C.UTF-8, as if its data had moved between two hosts."""

from __future__ import annotations

import os
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.contract.postgres_nodes import newest_bin_dir
from tests.contract.upgrade.linked_nodes import Node, create, node
from tests.support.postgres_versions import build_has_own_libc, major_version


@pytest.fixture(scope="session")
def old_locales() -> Iterator[Path]:
    """A directory whose C.UTF-8 sorts `a` before `B`, and has a dotless letter as the lower case of `I`."""
    if build_has_own_libc() or not Path("/usr/share/i18n/locales/tr_TR").exists():
        pytest.skip("needs the package locales, and a server that uses this machine's glibc")
    with tempfile.TemporaryDirectory(prefix="locales-") as name:
        os.chmod(name, 0o755)  # noqa: PTH101, S103
        subprocess.run(
            ("localedef", "--no-archive", "-i", "tr_TR", "-f", "UTF-8", f"{name}/C.UTF-8"), check=True
        )
        yield Path(name)


def restart(server: Node, locales: Path | None = None) -> None:
    server.ctl("stop")
    server.plan.standby_signal.unlink(missing_ok=True)
    options = f"-c config_file={server.plan.config_file}"
    argv = (
        server.plan.program("pg_ctl"),
        "-sD",
        server.plan.data_dir,
        "-l",
        server.place / "log",
        "-o",
        options,
    )
    env = {"LOCPATH": str(locales)} if locales else {}
    subprocess.run((*argv, "start"), user="postgres", group="postgres", env=env, cwd="/", check=True)


@pytest.fixture(scope="module")
def server() -> Iterator[Node]:
    version = major_version(newest_bin_dir())
    with node(version, version) as made:
        create(made, "--locale=C.UTF-8")
        yield made
