"""Keep this cluster's subscriptions from skipping changes in a failover (C1). Pure.

A publisher never sends again what a subscriber has confirmed. A subscription has its own
`synchronous_commit`, which is `off` by default, so it confirms what only the primary has. The primary's agent
sets it to `on`; `local` is somebody's choice, and stays.

That setting reaches the standbys through the WAL, after every commit that did not wait. So a promoted standby
can tell from its own catalog which subscriptions have confirmed only what it has.

A migration's subscription is exempt. It must be fast to catch up, and is compared again after a failover.
"""

from __future__ import annotations

from collections.abc import Iterator

from failover_agent.core.replication.slots import PREFIX, AwaitStandbys, SlotsSeen, Subscription

_WAITS = ("on", "true", "yes", "1", "remote_apply")
_CHOSEN = "local"
_OF_A_MIGRATION = f"{PREFIX}migration"


def await_standbys(seen: SlotsSeen) -> Iterator[AwaitStandbys]:
    """Make a primary's subscriptions wait. A disabled one does too, so that it is safe once it is enabled."""
    due = tuple(one for one in _of_users(seen) if one.synchronous_commit not in (*_WAITS, _CHOSEN))
    if seen.primary and due:
        yield AwaitStandbys(due)


def may_have_skipped(seen: SlotsSeen, *, lacks_acknowledged: bool) -> tuple[Subscription, ...]:
    """Return the enabled subscriptions that may have confirmed changes which this new primary lacks."""
    enabled = (one for one in _of_users(seen) if one.enabled)
    return tuple(one for one in enabled if lacks_acknowledged or one.synchronous_commit not in _WAITS)


def _of_users(seen: SlotsSeen) -> list[Subscription]:
    return [one for one in seen.subscriptions if one.name != _OF_A_MIGRATION]
