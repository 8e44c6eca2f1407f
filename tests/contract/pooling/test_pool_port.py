"""The roles accept a pooler only if it listens on IPv4, where the clients arrive."""

import os
import socket
import subprocess
from pathlib import Path

import pytest

from tests.support.installed import ROOT

SCRIPT = ROOT / "roles/pool_watch/files/verify.sh"
OWNER = os.getuid() or 1  # ss names no owner for the sockets of root
# The units are healthy, and the script does not wait for the port.
PROGRAMS = {"systemctl": '[ "$1" != is-enabled ] || echo enabled', "seq": "echo 1"}


@pytest.mark.parametrize(
    ("family", "address", "problems"), [(socket.AF_INET, "127.0.0.1", 0), (socket.AF_INET6, "::1", 1)]
)
def test_a_pooler_that_has_bound_only_ipv6_is_a_problem(
    family: socket.AddressFamily, address: str, problems: int, tmp_path: Path
) -> None:
    for name, body in PROGRAMS.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{body}\n")
        (tmp_path / name).chmod(0o755)
    env = os.environ | {"PATH": f"{tmp_path}:{os.environ['PATH']}"}

    with socket.create_server((address, 0), family=family) as listener:
        os.fchown(listener.fileno(), OWNER, -1)
        argv = ["sh", str(SCRIPT), str(OWNER), str(listener.getsockname()[1])]
        done = subprocess.run(argv, env=env, capture_output=True, text=True, check=True)

    assert done.stdout.count("problem:") == problems
