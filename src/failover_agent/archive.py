"""`failover-archive` and `failover-restore`: wrappers for PostgreSQL's archive_command and restore_command.

They run once per WAL segment, so they start without loading an argument parser.
"""

from __future__ import annotations

import sys

from failover_agent.adapters import archive

_USAGE = "usage: {} AGENT-SOCKET FILE-NAME SHELL-COMMAND"


def archive_main() -> None:
    """archive_command = 'failover-archive /run/postgresql/.failover-agent %f "COMMAND with %p and %f"'."""
    agent, name, command = _arguments("failover-archive")
    sys.exit(archive.archive(agent, name, command))


def restore_main() -> None:
    """restore_command = 'failover-restore /run/postgresql/.failover-agent %f "COMMAND with %p and %f"'."""
    agent, name, command = _arguments("failover-restore")
    sys.exit(archive.restore(agent, name, command))


def _arguments(program: str) -> tuple[str, str, str]:
    if len(sys.argv) != 4:
        print(_USAGE.format(program), file=sys.stderr)
        sys.exit(2)
    return sys.argv[1], sys.argv[2], sys.argv[3]
