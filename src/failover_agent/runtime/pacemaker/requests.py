"""Handle Pacemaker's actions on this node through the rules, and publish the node's promotion score.

An action is saved before it is executed, so it survives an agent restart but not a reboot. `start` and
`promote` set a target: *Started* means that the agent maintains a standby here, and *Promoted* that this node
may take the lease, however long that takes (D1, D6).
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import Literal, NamedTuple

from failover_agent.core.failover import pacemaker as core
from failover_agent.core.failover.pausing import failover_is_paused
from failover_agent.core.model import Damaged, PacemakerRequest, Role, Server, ServerState
from failover_agent.core.snapshot import Snapshot
from failover_agent.errors import AgentError, PacemakerUnable
from failover_agent.journal import Journal
from failover_agent.killpoints import crash_point
from failover_agent.ports import Clock, Pacemaker, Postgres, StateFiles
from failover_agent.runtime.lease.keeper import LeaseKeeper
from primacy_base.common.threads import Workers

Verb = Literal["start", "stop", "promote", "demote", "monitor"]

STATE_FILE = "pacemaker"  # key in run_dir; the resource agent writes it if it stops PostgreSQL itself (D7)
SET_SCORE_AGAIN_S = 20.0  # Pacemaker forgets scores when it restarts, which moves no resource (D2)
HAND_OVER_S = 1.0  # from the offer of the lease until the successor serves
BEGINS_S = 10.0  # for a newly started agent to take its first snapshot
POLL_S = 0.02  # poll interval while waiting for an action to complete
MOVE_S = 10.0  # Pacemaker normally decides within a second or two
PROMOTE_S = 45.0  # below the operation's timeout in Pacemaker's configuration
STOP_S = 30.0  # likewise


class Answer(NamedTuple):
    """An OCF exit code and the reason for it."""

    code: int
    why: str = ""


DONE = Answer(0)
FAILED = 1
NOT_RUNNING = Answer(7)
PROMOTED = Answer(8)
_WANTED: dict[str, Role] = {"start": "standby", "stop": "stopped", "promote": "primary", "demote": "standby"}


class PacemakerRequests:
    """Owns Pacemaker's last request to this node, the epoch that it has followed, and the published score.

    The loop calls `round` and `ask_to_move`, request threads call `execute` and `hands_free`, and one worker
    at a time publishes the score. `_lock` guards the start of that worker, and changes to the last request by
    request threads. The other fields hold immutable values that are replaced as a whole, and `_save` repeats
    until the file has the latest.

    Pacemaker runs one action at a time, but an agent that wakes from a hang receives all that timed out at
    once. The last of them was a stop, so neither a demotion nor a monitor may undo a stop (D7).
    """

    def __init__(
        self,
        pacemaker: Pacemaker,
        state_files: StateFiles,
        *,
        postgres: Postgres,
        keeper: LeaseKeeper,
        clock: Clock,
        workers: Workers,
        journal: Journal,
        wake: Callable[[], None],
    ) -> None:
        self._pacemaker = pacemaker
        self._state_files = state_files
        self._postgres = postgres
        self._keeper = keeper
        self._clock = clock
        self._workers = workers
        self._journal = journal
        self._wake = wake
        self._lock = threading.Lock()
        self._last_score: tuple[int, float] | None = None  # the score, and when
        self._setting_score = False
        self._offered: tuple[int, float] | None = None  # the last epoch that ended in an offer, and when
        self._seen: Snapshot | None = None
        self.last_request, self.followed = self._recall()

    def _recall(self) -> tuple[PacemakerRequest | None, int]:
        """Load the state that a previous run saved. It and its timestamps date from this boot."""
        page = self._state_files.load(STATE_FILE) or {}
        role = page.get("role")
        at = page.get("at")
        followed = page.get("followed")
        is_valid = role in ("stopped", "standby", "primary") and isinstance(at, float)
        request = PacemakerRequest(role, at) if is_valid else None  # type: ignore[arg-type]  # checked above
        return request, followed if isinstance(followed, int) else 0

    def _save(self) -> None:
        """Save the state, and again if it changed meanwhile: two saves can finish in either order."""
        saved = None
        while True:
            state = (self.last_request, self.followed)
            if state == saved:
                return

            request, followed = state
            page: dict[str, object] = {"followed": followed}
            if request is not None:
                page |= {"role": request.role, "at": request.at}
            self._state_files.save(STATE_FILE, page)
            saved = state

    def _try_to_save(self) -> None:
        try:
            self._save()
            self._journal.resolved("saving Pacemaker's last request")
        except AgentError as error:
            self._journal.problem("saving Pacemaker's last request", error)

    # Between two decisions

    def round(self, seen: Snapshot) -> None:
        self._seen = seen
        if core.pacemaker_decides(seen):
            follows = core.follows(seen)
            if follows is not None and follows != self.followed:
                self.followed = follows
                self._try_to_save()
            if not self._keeps_still(seen):
                self._offer(core.score(seen))
        elif self.last_request is not None and seen.item() is not None:
            # Stale since the agents took over: it must not apply when Pacemaker is in control again.
            self.last_request = None
            self.followed = 0
            self._try_to_save()

    def ask_to_move(self, target: str) -> None:
        """Ask Pacemaker to move the primary role to `target`, and wait until it demotes this node.

        Clients are served meanwhile. Returns at once if the agents control failover. Raises AgentError.
        """
        if not self.decides():
            return

        def is_demoted() -> bool:
            return self.last_request is not None and self.last_request.role != "primary"

        self._pacemaker.set_score(core.OFFERED, target)
        if not self._wait(is_demoted, MOVE_S):
            raise PacemakerUnable.about(
                f"switchover to {target}",
                value=f"Pacemaker has not moved the primary within {MOVE_S:g} s",
                expected="Pacemaker to demote this node",
                hint="`crm_mon -1A` shows why. Nothing was changed.",
            )

    def set_maintenance_mode(self, off: bool) -> None:
        """Set Pacemaker's maintenance mode, unless the agents control failover. Raises AgentError."""
        if self.decides():
            self._pacemaker.set_maintenance_mode(off)

    @contextmanager
    def hands_free(self) -> Iterator[None]:
        """Lift maintenance mode for the duration of an operator command, so that it works while paused."""
        if self._seen is None or not failover_is_paused(self._seen):
            yield
            return
        self.set_maintenance_mode(False)
        try:
            yield
        finally:
            item = self._seen.item()
            if item is None or item.paused:  # else failover was resumed meanwhile
                self.set_maintenance_mode(True)

    def decides(self) -> bool:
        return self._seen is not None and core.pacemaker_decides(self._seen)

    def is_stranded(self) -> bool:
        return self._seen is not None and core.is_stranded(self._seen)

    def _keeps_still(self, seen: Snapshot) -> bool:
        """True during a handover, except on the successor: each score change forces a new plan (D3)."""
        item = seen.item()
        if item is not None and item.offered_to:
            if self._offered is None or self._offered[0] != item.epoch:
                self._offered = (item.epoch, seen.now)
            if item.offered_to == seen.me.name and core.pacemaker_has_not_promoted_me(seen):
                return False
        return self._offered is not None and seen.now < self._offered[1] + HAND_OVER_S

    def _offer(self, score: int) -> None:
        """Publish the score in the background, because Pacemaker's tool can be slow on a busy host."""
        now = self._clock.now()
        with self._lock:
            last = self._last_score
            is_published = last is not None and last[0] == score and now < last[1] + SET_SCORE_AGAIN_S
            if self._setting_score or is_published:
                return
            self._setting_score = True
        self._workers.start("score", lambda: self._set_score(score))

    def _set_score(self, score: int) -> None:
        try:
            self._pacemaker.set_score(score)
            if self._last_score is None or self._last_score[0] != score:
                self._journal.event("score", score=score)
            self._last_score = (score, self._clock.now())
            self._journal.resolved("sending the promotion score to Pacemaker")
        except AgentError as error:
            self._journal.problem("sending the promotion score to Pacemaker", error)
        finally:
            self._setting_score = False

    # Requests from Pacemaker

    def execute(self, verb: Verb) -> Answer:
        """Execute an action, directly or through the rules. Returns before Pacemaker's timeout."""
        self._wait(lambda: self._seen is not None, BEGINS_S)
        seen = self._seen
        if seen is None:
            return Answer(FAILED, "the agent has just started")

        if seen.item() is not None and not core.pacemaker_decides(seen):
            return self._answer_while_agents_decide(verb, seen)
        if verb == "monitor":
            return self._monitor(seen)

        self._record(verb)
        self._save()
        crash_point("ordered-before-done")
        self._last_score = None  # Pacemaker may have restarted and lost the score
        self._wake()

        if verb == "start":
            return DONE
        if verb == "promote":
            self._wait(self._serves, PROMOTE_S)
            return DONE  # the node may now claim; `status` shows what it is still waiting for
        has_left_role = self._is_stopped if verb == "stop" else self._is_no_primary
        if self._wait(has_left_role, STOP_S):
            return DONE
        return Answer(FAILED, f"PostgreSQL has not left its role within {STOP_S:g} s")

    def _record(self, verb: Verb) -> None:
        """Make an action the last request."""
        wanted = _WANTED[verb]
        if verb == "start":
            wanted = self._runs() or wanted  # a running server counts as started, and keeps its role

        request = PacemakerRequest(wanted, self._clock.now())
        with self._lock:
            before = self.last_request.role if self.last_request is not None else None
            if verb == "demote" and before == "stopped":
                return
            self.last_request = request
        if before != wanted:
            self._journal.event("pacemaker", orders=verb)

    def _update(self, read: PacemakerRequest | None, request: PacemakerRequest) -> None:
        """Replace the request that a monitor has read, unless another action has replaced it since."""
        with self._lock:
            if self.last_request is read:
                self.last_request = request

    def _runs(self) -> Role | None:
        if self.last_request is None:
            return "primary" if self._keeper.held_lease() is not None else None
        return None if self.last_request.role == "stopped" else self.last_request.role

    def _answer_while_agents_decide(self, verb: Verb, seen: Snapshot) -> Answer:
        """Answer while the agents control failover: report the current role and change nothing."""
        role = core.ocf_role(seen)
        if verb == "monitor":
            return _shown(role)
        if verb == "start" or _WANTED[verb] == role:
            return DONE
        return Answer(FAILED, "the agents control failover; `primacy config stack pacemaker` changes that")

    def _monitor(self, seen: Snapshot) -> Answer:
        now = self._clock.now()
        request = self.last_request  # read once, because the loop may clear it
        if request is None:
            role = core.ocf_role(seen)
            if role != "stopped":
                # A newly started Pacemaker adopts the current role.
                self._update(request, PacemakerRequest(role, now))
                self._save()
            return _shown(role)

        if request.role == "primary" and core.another_holds_the_lease(seen):
            # After this answer, Pacemaker no longer counts the node as promoted (D2).
            self._update(request, PacemakerRequest("standby", now))
            self._save()
            return DONE
        self._update(request, replace(request, at=now))
        return _shown(request.role)

    def _wait(self, done: Callable[[], bool], limit_s: float) -> bool:
        until = self._clock.now() + limit_s
        while not done():
            if self._clock.now() >= until:
                return False
            self._clock.wait(threading.Event(), POLL_S)
        return True

    def _serves(self) -> bool:
        held_lease = self._keeper.held_lease()
        return held_lease is not None and self._keeper.serving_epoch() == held_lease.epoch

    def _is_no_primary(self) -> bool:
        if self._keeper.held_lease() is not None:
            return False
        server = self._postgres.observe()
        return isinstance(server, Server) and server.state is not ServerState.PRIMARY

    def _is_stopped(self) -> bool:
        if self._keeper.held_lease() is not None:
            return False
        server = self._postgres.observe()
        if isinstance(server, Damaged):  # no postmaster runs, and a clone may take hours to repair it
            return True
        return isinstance(server, Server) and server.state in (ServerState.STOPPED, ServerState.ABSENT)


def _shown(role: Role) -> Answer:
    return {"primary": PROMOTED, "standby": DONE, "stopped": NOT_RUNNING}[role]
