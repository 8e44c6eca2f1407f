"""Where the roles are, and the programs that they send to hosts."""

from pathlib import Path

ROLES = Path(__file__).resolve().parents[3] / "roles"
HOST_PROGRAMS = ROLES.parent / "src/primacy/hosts"
