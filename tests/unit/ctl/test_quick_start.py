"""`failoverctl` must start quickly on busy hosts, so it imports only what the command needs."""

from __future__ import annotations

import subprocess
import sys

import pytest

HEAVY = ("botocore", "psycopg", "cheroot")  # each takes at least a third of a second on a slow core


@pytest.mark.parametrize("module", HEAVY)
def test_startup_imports_no_client_of_ec2_or_postgresql(module: str) -> None:
    loads = f"import sys, primacy.node.ctl.main; sys.exit({module!r} in sys.modules)"

    assert subprocess.run([sys.executable, "-c", loads]).returncode == 0
