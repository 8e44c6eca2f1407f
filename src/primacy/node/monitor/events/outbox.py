"""Turns changes of the alerts and of the history into events, and keeps them on disk until delivered."""

from __future__ import annotations

import contextlib
import json
import math
import threading
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

from primacy.node.monitor.pair import Json
from primacy_base.common.files import write_durably

MOST = 500  # of waiting events and of remembered deliveries, per target; the oldest are dropped
RESOLVED_AFTER_S = 30.0  # a restarted monitor needs this long to hear the others' alerts again
RECORDED_WITHIN_S = 30.0  # after this, a change that no monitor has recorded is sent without its details
_ALERT = ("name", "severity", "summary", "node", "subject", "since", "detail", "action", "runbook")
_CHANGE = ("epoch", "old", "new", "kind", "cause", "by", "reason", "without_primary_s", "lost")
_OF_SOME_CHANGES = ("from_version", "to_version", "turn")


def _is_incomplete(change: Json) -> bool:
    """True if a monitor may yet record the cause, or the end of a planned downtime."""
    is_untimed = change["kind"] in ("upgrade", "restore") and change["without_primary_s"] is None
    return change["at"] is None or change["kind"] == "unknown" or is_untimed or not _has_served(change)


def _has_served(change: Json) -> bool:
    return change.get("has_served") is not False


class Outbox:
    """One queue per target. An event's `key` names its subject, and its `state` what is said of it."""

    def __init__(self, file: Path, cluster: str, targets: Iterable[str], now: float) -> None:
        self._file, self._cluster = file, cluster
        self._lock = threading.Lock()
        self._absent_since: dict[str, float] = {}
        self._saved = ""
        self.lacked_clients_at = -math.inf  # when this generation was last seen without the clients
        self.counted_at = 0.0  # of this node's last count of lost commits that needs no more looking
        self._state: dict[str, Any] = {"since": now, "epoch": 0, "firing": {}, "targets": {}}
        with contextlib.suppress(OSError, ValueError, TypeError):
            self._state |= json.loads(file.read_text())
        queues = self._state["targets"]
        self._state["targets"] = {name: queues.get(name) or self._new_queue(now) for name in targets}

    def skip_changes_before(self, time: float) -> None:
        """Send no event for an earlier change of primary, such as the restart by `primacy start`."""
        self._state["since"] = max(self._state["since"], time)

    def _new_queue(self, now: float) -> Json:
        """Begin with a test event, which shows that the target works, and with the alerts that are firing."""
        test = self._event(
            "test", "test", now, now, {"summary": "Alerts and failovers will be reported here"}
        )
        firing = [self._event(key, "firing", a["since"], now, a) for key, a in self._state["firing"].items()]
        return {"waiting": [test, *firing], "delivered": {}}

    def _event(self, key: str, state: str, since: float, now: float, fields: Json) -> Json:
        event_id = f"{self._cluster}/{key}/{state}/{int(since)}"
        return {**fields, "id": event_id, "cluster": self._cluster, "key": key, "state": state, "at": now}

    def notice(self, alerts: Json | None, history: Json | None, now: float) -> None:
        """Queue what has changed in the answers of `/alerts` and `/history`."""
        with self._lock:
            self._state["since"] = min(self._state["since"], now)  # the clock may have been ahead
            self._enqueue(*self._of_history(history, now), *self._of_alerts(alerts, now))
            self._save()

    def notice_writer(self, partner: Json | None, now: float) -> None:
        """Queue an event once a later term has begun, and no takeover is in progress."""
        if not partner or partner["state"] not in ("writer", "standby"):
            return
        with self._lock:
            term, fields = partner["term"], {name: partner[name] for name in ("term", "writer")}
            if term > self._state.get("term", term):
                self._enqueue(self._event(f"term/{term}", "writer-changed", term, now, fields))
            self._state["term"] = term
            self._save()

    def notice_maintenance(self, facts: Json, now: float) -> None:
        """Queue the events of `primacy maintain` that are new, unless they are older than this queue."""
        with self._lock:
            for event in (facts["record"] or {}).get("events", ()):
                if (at := event["at"]) > self._state.get("maintenance", self._state["since"]):
                    fields = {name: event[name] for name in ("summary", "by")}
                    self._enqueue(
                        self._event(f"maintenance/{at}", f"maintenance-{event['state']}", at, now, fields)
                    )
                    self._state["maintenance"] = at
            self._save()

    def notice_lost_commits(self, history: Json, node: str, now: float) -> None:
        """Queue the losses that this node has counted since the last one, or since this queue began."""
        with self._lock:
            for change in reversed(history["changes"]):
                lost = change["lost"]
                is_ours = lost.get("transactions") and lost["node"] == node
                if is_ours and lost["counted_at"] > self._state.get("counted", self._state["since"]):
                    key = f"lost/{change['epoch']}/{lost['transactions']}"
                    fields = {name: change[name] for name in ("epoch", "kind", "lost")}
                    self._enqueue(self._event(key, "commits-lost", lost["counted_at"], now, fields))
                    self._state["counted"] = lost["counted_at"]
            self._save()

    def _enqueue(self, *events: Json) -> None:
        for queue in self._state["targets"].values():
            queue["waiting"] = [*queue["waiting"], *events][-MOST:]

    def _of_alerts(self, answer: Json | None, now: float) -> Iterator[Json]:
        if answer is None:
            return
        firing = self._state["firing"]
        current = {f"alert/{a['name']}/{a['node']}/{a['subject']}": a for a in answer["alerts"]}
        for key, alert in current.items():
            self._absent_since.pop(key, None)
            if key not in firing:
                firing[key] = {name: alert[name] for name in _ALERT} | {"shared": alert.get("shared", False)}
                yield self._event(key, "firing", alert["since"], now, firing[key])
        for key in sorted(firing.keys() - current.keys()):
            if not firing[key]["shared"] and firing[key]["node"] in answer["silent"]:
                self._absent_since.pop(key, None)  # only that node can tell
            elif abs(now - self._absent_since.setdefault(key, now)) >= RESOLVED_AFTER_S:
                del self._absent_since[key]
                alert = firing.pop(key)
                yield self._event(key, "resolved", alert["since"], now, alert)

    def _of_history(self, answer: Json | None, now: float) -> Iterator[Json]:
        is_first = not self.epoch
        changes = answer["changes"] if answer else []
        for change in reversed(changes):
            counter = "turn" if "turn" in change else "epoch"
            if change[counter] <= self._state.get(counter, 0):
                continue
            key, at = f"{counter}/{change[counter]}", change["at"]
            if _is_incomplete(change) and not is_first:
                if abs(now - self._absent_since.setdefault(key, now)) < RECORDED_WITHIN_S:
                    return
                at = at or now
            self._absent_since.pop(key, None)
            self._state[counter] = change[counter]
            is_void = not _has_served(change) and change["epoch"] < changes[0]["epoch"]
            if (at or 0) >= self._state["since"] and change["kind"] != "created" and not is_void:
                state = "leader-changed" if change.get("standby_leader") else "primary-changed"
                names = (*_CHANGE, *(name for name in _OF_SOME_CHANGES if name in change))
                yield self._event(key, state, at, now, {name: change[name] for name in names})

    @property
    def epoch(self) -> int:
        """The last epoch whose change is queued or needs no event."""
        return int(self._state["epoch"])

    def waiting(self, target: str) -> list[Json]:
        with self._lock:
            return list(self._state["targets"][target]["waiting"])

    def delivered(self, target: str) -> Json:
        """Return, by key, the time and state of the last event that this monitor knows to be delivered."""
        with self._lock:
            return dict(self._state["targets"].get(target, {}).get("delivered", {}))

    def last_delivered(
        self, target: str, key: str, of_others: Iterable[Mapping[str, Any]], now: float
    ) -> tuple[float, str]:
        """Return the time and state of the last event that any monitor delivered on this subject.

        A record from the future is ignored: made under a wrong clock, it would suppress all later events.
        """
        records = (self.delivered(target), *of_others)
        deliveries = ((r[key][0], r[key][1]) for r in records if key in r)
        return max((one for one in deliveries if one[0] <= now), default=(0.0, ""))

    def done(self, target: str, event: Json, delivered: tuple[float, str]) -> None:
        """Remove the event from the queue. After a crash just before this, it is sent again.

        Another monitor's delivery is recorded too: without that monitor, an older `firing` would look like
        the last word, and suppress the next.
        """
        with self._lock:
            queue = self._state["targets"][target]
            queue["waiting"] = [other for other in queue["waiting"] if other != event]
            queue["delivered"].pop(event["key"], None)
            queue["delivered"][event["key"]] = list(delivered)
            queue["delivered"] = dict(list(queue["delivered"].items())[-MOST:])
            self._save()

    def _save(self) -> None:
        text = json.dumps(self._state)
        if text == self._saved:
            return
        with contextlib.suppress(OSError):  # a full disk must not hold back the event that reports it
            write_durably(self._file, text)
            self._saved = text
