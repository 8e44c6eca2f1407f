"""One run on the primary: repair each role's logins, rotate those that are due, and save the results."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

import psycopg

from primacy.node.rotation import logins, partner, secret, steps
from primacy.node.rotation.secret import CURRENT, PREVIOUS, Secret
from primacy.node.rotation.settings import Result, Results, Role, RotationFailed, Settings
from primacy_base.common import records

STALE_READ_S = 60.0  # for this long after a rotation, a read that lacks its version is taken for outdated


def run(
    settings: Settings,
    forced: Sequence[Role],
    require_primary: Callable[[], None],
    report: Callable[..., None],
) -> bool:
    """Return whether every role succeeded. The roles in `forced` are rotated even if they are not due."""
    path, client = Path(settings.results), secret.client(settings)
    before = records.load_or_default(Results, path).roles
    results = {role.name: before.get(role.name, Result()) for role in settings.roles}
    for role in settings.roles:
        last, since = results[role.name], time.time()
        try:
            stored = Secret(client, role.secret)
            if role.partner_secret:
                with contextlib.suppress(RotationFailed):  # a writer does not depend on its partner
                    partner.copy(settings, role, stored, report)
            versions = stored.read()
            if since - last.published_at < STALE_READ_S and all(
                v.id != last.published for v in versions.values()
            ):
                raise RotationFailed(f"the secret {role.secret} does not show the last rotation yet")
            due_at = steps.due_at(role, versions[CURRENT])
            is_due, since = due_at <= since, min(due_at or since, since)
            with logins.connect(settings) as connection:
                of_role = logins.Logins(connection, role)
                rotation = steps.Rotation(
                    settings, role, stored, of_role, require_primary, partial(report, role=role.name)
                )
                rotation.reconcile(versions)
                if is_due or role in forced or steps.unfinished(role, versions, time.time()):
                    last = Result(published=rotation.rotate(versions).id, published_at=time.time())
            results[role.name] = replace(last, failing_since=0.0, why="")
        except (RotationFailed, psycopg.Error) as error:
            why = " ".join(str(error).split())
            report("rotation-failed", role=role.name, because=why)
            results[role.name] = replace(last, failing_since=min(last.failing_since or since, since), why=why)
        if results[role.name] != before.get(role.name, Result()):
            records.save(path, Results(time.time(), results), mode=0o644)
    records.save(path, Results(time.time(), results), mode=0o644)
    return not any(result.why for result in results.values())


def plan(settings: Settings, roles: Sequence[Role]) -> Iterator[dict[str, Any]]:
    """Describe what rotating each role would do. Changes nothing. Raises RotationFailed."""
    client, results = secret.client(settings), records.load_or_default(Results, Path(settings.results)).roles
    for role in roles:
        versions = Secret(client, role.secret).read()
        current, idle = versions[CURRENT], steps.idle_login(role, versions)
        yield {
            "role": role.name,
            "current": current.username,
            "rotated_at": current.rotated_at,
            "due_at": steps.due_at(role, current),
            "next": idle,
            "replaces_previous": PREVIOUS in versions and versions[PREVIOUS].username == idle,
            "last_failure": results.get(role.name, Result()).why,
        }
