"""Checks on the primary that the logins which applications were given can log in.

A node may read only the secrets of rotated roles. Of the other declared roles it has a digest of the verifier
that site.yml applied (roles/postgresql/tasks/logins.yml).
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

import psycopg

from failover_agent.adapters import archive
from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.errors import AgentError, PostgresFailed, PublishedLoginRefused
from primacy.node.ctl.doctor.checks import Finding
from primacy.node.rotation import settings as rotation
from primacy_base.common import scram

DIGESTS = Path("/etc/primacy/logins.json")
TIMEOUT_S = 5
APPLY = (
    "Run `primacy apply` on the controller. To keep a change that you made in SQL, make it in the inventory"
    " first."
)
REPAIR = (
    "Run `systemctl start failover-rotation` here. If that does not help, run `primacy apply` on the"
    " controller."
)
_ROLE = """
SELECT rolcanlogin, coalesce(rolvaliduntil < now(), false), coalesce(rolpassword, '')
  FROM pg_authid WHERE rolname = %s
"""
_MIGRATES = "SELECT FROM pg_namespace WHERE nspname = 'primacy_migration_state'"
Login = tuple[str, Callable[[str], bool], str]  # its name, a test of its verifier, and the remedy


def check_published(plan: PostgresPlan) -> Finding:
    answer = archive.ask(str(plan.socket_dir / ".failover-agent"), "/backup")[1]
    if not answer.get("serves") or answer.get("clients") is False:
        return Finding("checked on the primary that has the clients")
    return check(plan, [*declared(DIGESTS), *rotated(rotation.PATH)])


def check(plan: PostgresPlan, logins: list[Login]) -> Finding:
    """Compare the logins with the roles. Raises PostgresFailed."""
    more = {"statement_timeout": TIMEOUT_S * 1000}
    errors: list[AgentError] = []
    try:
        with session.connect(plan, "failover-doctor", connect_timeout_s=TIMEOUT_S, more=more) as connection:
            if connection.execute(_MIGRATES).rowcount:
                return Finding("a migration owns the roles")
            for name, is_published, hint in logins:
                if why := _why_not(connection.execute(_ROLE, (name,)).fetchone(), is_published):
                    errors.append(
                        PublishedLoginRefused.about(
                            f"role {name}", value=why, expected="the login that was published", hint=hint
                        )
                    )
    except psycopg.Error as error:
        raise PostgresFailed(f"reading the roles: {error}".strip(), hint=PostgresFailed.remedy) from error
    return Finding(", ".join(login[0] for login in logins) or "none", tuple(errors))


def declared(path: Path) -> Iterator[Login]:
    for name, digest in json.loads(path.read_text()).items() if path.exists() else ():
        yield name, partial(_has_digest, digest), APPLY


def rotated(path: Path) -> Iterator[Login]:
    """Yield the current login of each rotated role. Raises PublishedLoginRefused."""
    if not path.exists():
        return
    from primacy.node.rotation import secret  # botocore is slow to import

    try:
        settings = rotation.load(path)
        client = secret.client(settings)
        for role in settings.roles:
            current = secret.Secret(client, role.secret).read()[secret.CURRENT]
            yield current.username, partial(scram.is_of, password=current.password), REPAIR
    except rotation.RotationFailed as error:
        raise PublishedLoginRefused.about(
            "rotated logins",
            value=str(error),
            expected="secrets that can be read",
            hint="Read `journalctl -u failover-rotation` here.",
        ) from error


def _has_digest(digest: str, verifier: str) -> bool:
    return hashlib.sha256(verifier.encode()).hexdigest() == digest


def _why_not(role: tuple[bool, bool, str] | None, is_published: Callable[[str], bool]) -> str:
    if role is None:
        return "it does not exist"
    can_log_in, has_expired, verifier = role
    if not can_log_in:
        return "it has NOLOGIN"
    if has_expired:
        return "its VALID UNTIL has passed"
    return "" if is_published(verifier) else "its password was changed"
