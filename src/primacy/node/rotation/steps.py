"""The steps of a rotation.

The secret is the only state, and PostgreSQL is brought in line with it on every run. So any primary can
repeat any step, after a crash, a failover that lost commits, or a restore. No step replaces the password that
AWSCURRENT names, and the one before it works until the next rotation starts.
"""

from __future__ import annotations

import secrets
import string
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass

from primacy.node.rotation import logins
from primacy.node.rotation.logins import Logins
from primacy.node.rotation.secret import CURRENT, MOVE_BACK, PENDING, PREVIOUS, Secret, Version
from primacy.node.rotation.settings import Role, RotationFailed, Settings
from primacy_base.common.wait import wait_until

DAY_S = 86400.0
# An older pending version is replaced. Publishing it could make the next rotation due at once.
PENDING_MAX_AGE_S = 3600.0
PASSWORD_LENGTH = 32
READ_BACK_S = 30.0

Versions = Mapping[str, Version]  # by label


def due_at(role: Role, current: Version) -> float:
    """Return when the next rotation is due: 0 while the secret still names the role itself."""
    return current.rotated_at + role.rotate_days * DAY_S if current.username in role.logins else 0.0


def idle_login(role: Role, versions: Versions) -> str:
    """Return the login role that gets the next password: the one that was published longest ago, or never."""
    published = [versions[label].username for label in (PREVIOUS, CURRENT) if label in versions]
    return min(role.logins, key=lambda login: (login == published[-1], login in published))


def unfinished(role: Role, versions: Versions, now: float) -> Version | None:
    """Return AWSPENDING if it follows AWSCURRENT. site.yml and former primaries may leave others behind."""
    current, pending = versions[CURRENT], versions.get(PENDING)
    if pending is None or pending.username != idle_login(role, versions) or pending.rest != current.rest:
        return None
    is_newer = pending.rotated_at > current.rotated_at or current.username == role.name
    return pending if is_newer and now - pending.rotated_at < PENDING_MAX_AGE_S else None


def passwords(role: Role, versions: Versions, now: float) -> dict[str, str | None]:
    """Return the password that each login role must have. One that is left out keeps what it has."""
    valid = [v for v in (versions.get(PREVIOUS), unfinished(role, versions, now), versions[CURRENT]) if v]
    # Before its first turn, a login role restored from another cluster still has that cluster's password.
    is_first_turn = any(version.username == role.name for version in valid)
    found: dict[str, str | None] = dict.fromkeys(role.logins if is_first_turn else ())
    return found | {
        version.username: version.password for version in valid if version.username in role.logins
    }


@dataclass(frozen=True, slots=True)
class Rotation:
    """One role's rotation. Methods raise RotationFailed and psycopg.Error."""

    settings: Settings
    role: Role
    secret: Secret
    logins: Logins
    require_primary: Callable[[], None]
    report: Callable[..., None]  # an event and its fields

    def reconcile(self, versions: Versions) -> None:
        """Make the login roles match the secret and the role."""
        current = versions[CURRENT]
        if current.username not in (self.role.name, *self.role.logins):
            raise RotationFailed(
                f"the secret {self.role.secret} names the user {current.username},"
                f" not {' or '.join(self.role.logins)}.",
                MOVE_BACK,
            )
        self.logins.create()
        for login, password in passwords(self.role, versions, time.time()).items():
            if self.logins.set_password(login, password):
                self.report("password-repaired", login=login)
        self.logins.mirror()
        if PENDING in versions and versions[PENDING].id == current.id:
            self.secret.unstage(current)

    def rotate(self, versions: Versions) -> Version:
        """Start a rotation or finish the one that was interrupted, and return the published version."""
        current, pending = versions[CURRENT], unfinished(self.role, versions, time.time())
        if pending is None:
            self.require_primary()
            alphabet = string.ascii_letters + string.digits
            password = "".join(secrets.choice(alphabet) for _ in range(PASSWORD_LENGTH))
            pending = self.secret.stage(current, idle_login(self.role, versions), password, time.time())
            self.report("password-staged", login=pending.username)
        self.logins.set_password(pending.username, pending.password)
        self.report("password-set", login=pending.username)
        self.logins.wait_for_replay(self.settings.standbys, self.settings.replay_timeout_s)
        self.report("password-tested", login=pending.username, at=",".join(self._test(pending, current)))
        self.require_primary()
        self.secret.publish(pending, current)
        self._read_back(pending)
        self.report("password-published", login=pending.username)
        self.secret.unstage(pending)
        return pending

    def _test(self, pending: Version, current: Version) -> list[str]:
        """Return the endpoints that admit the new login. It must work wherever the current one does.

        An endpoint that refuses both may be down, or its rules may not admit the role from this node.
        """
        admitted = []
        for endpoint in self.settings.endpoints:
            if not (why := logins.refusal(endpoint, pending, self.settings.ca)):
                admitted.append(endpoint.name)
            elif logins.refusal(endpoint, current, self.settings.ca):
                self.report("endpoint-not-tested", endpoint=endpoint.name, because=why)
            else:
                raise RotationFailed(
                    f"{endpoint.name} admits {current.username} but not {pending.username}: {why}"
                )
        return admitted

    def _read_back(self, published: Version) -> None:
        """Wait until a read shows the new version: Secrets Manager is eventually consistent."""
        labels = (CURRENT, PREVIOUS)
        if not wait_until(lambda: published.id in map(self.secret.labels().get, labels), READ_BACK_S, 1.0):
            raise RotationFailed(f"the secret {self.role.secret} does not show the new version")
