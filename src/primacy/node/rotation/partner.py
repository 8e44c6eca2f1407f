"""Copies rotated passwords from the partner's secrets, so that clients in both regions can log in.

The later rotation wins, whichever cluster made it. A writer copies too, because it may have been the standby
cluster a moment ago.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import psycopg

from primacy.node.rotation import secret
from primacy.node.rotation.logins import Logins, connect
from primacy.node.rotation.secret import CURRENT, PREVIOUS, Secret
from primacy.node.rotation.settings import Result, Results, Role, RotationFailed, Settings
from primacy_base.common import records


def copy(
    settings: Settings, role: Role, own: Secret, report: Callable[..., None], standby: Logins | None = None
) -> None:
    """Publish the partner's logins that are newer than this cluster's. Raises RotationFailed.

    A `standby` must have replayed the current one. Secrets Manager may be reachable while the writer is not.
    """
    far = replace(settings, region=settings.partner_region, endpoint_url=settings.partner_endpoint_url)
    theirs, current = Secret(secret.client(far), role.partner_secret).read(), own.read()[CURRENT]
    for version in (theirs[label] for label in (PREVIOUS, CURRENT) if label in theirs):
        is_newer = version.rotated_at > current.rotated_at or current.username == role.name
        if is_newer and version.username in role.logins:
            if standby and not standby.has_password(theirs[CURRENT].username, theirs[CURRENT].password):
                raise RotationFailed(f"the new password of {theirs[CURRENT].username} is not replayed yet")
            staged = own.stage(current, version.username, version.password, version.rotated_at)
            own.publish(staged, current)
            own.unstage(current := staged)
            report("password-copied", role=role.name, login=version.username)


def follow(settings: Settings, report: Callable[..., None]) -> None:
    """One run on the standby leader. The results tell the monitor of a failure."""
    path, client = Path(settings.results), secret.client(settings)
    before, results = records.load_or_default(Results, path).roles, {}
    for role in (role for role in settings.roles if role.partner_secret):
        try:
            with connect(settings) as connection:
                copy(settings, role, Secret(client, role.secret), report, Logins(connection, role))
            results[role.name] = Result()
        except (RotationFailed, psycopg.Error) as error:
            report("rotation-failed", role=role.name, because=str(error))
            since = before.get(role.name, Result()).failing_since or time.time()
            results[role.name] = Result(since, str(error))
    records.save(path, Results(time.time(), results), mode=0o644)
