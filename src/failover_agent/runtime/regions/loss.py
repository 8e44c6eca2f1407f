"""Describe what a takeover would lose, and what it has lost."""

from __future__ import annotations

import math
import threading
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime

from failover_agent.core.model import Pairing, Server
from failover_agent.core.regions.archived_wal import ReplayPlan, plan_replay
from failover_agent.core.replication.lsn import parse, show
from failover_agent.errors import AgentError
from failover_agent.ports.partner_archive import ArchiveReader, PartnerArchive
from failover_agent.runtime.regions.steps import Step

ARCHIVE_S = 12.0  # for a preview's listing and downloads together
SEARCHED_SEGMENTS = 4  # for the last commit, from the end


@dataclass(slots=True)
class _Archived:
    """A preview's findings in the archive so far. Its worker may outlast the command."""

    state: str
    why: str = ""
    plan: ReplayPlan = field(default_factory=ReplayPlan)
    last_commit_at: float | None = None
    is_searched: bool = False  # a last commit in the archive, if there is one, was found


def preview(step: Step, own: Pairing) -> dict[str, object]:
    """Describe what a takeover would lose: all after `lsn`, of which `bytes` are known to exist."""
    view = step.regions.view()
    server = step.running_standby()
    step.regions.poll()
    if step.attached().state != "writer":  # or else the partner may have WAL of the new term by now
        view = step.regions.view()

    primary = view.holder.server if view.holder else None
    end_in_lease = view.lease.lsn if view.lease else 0
    end_on_primary = primary.received_lsn if isinstance(primary, Server) else 0
    end = max(end_in_lease, end_on_primary)
    is_reachable = step.regions.hears_partner

    archived = _read_archive(step, server)
    last = archived.plan.segments[-1] if archived.plan.segments else None
    kept = last.end if last else server.received_lsn
    missing = _missing_bytes(end, kept, is_fresh=is_reachable and bool(end_on_primary))
    has_no_backlog = server.replayed_lsn == server.received_lsn
    return {
        "timeline": last.timeline if last else server.timeline,
        "lsn": show(kept),
        "partner_lsn": show(end) if end else None,
        "bytes": missing if own.streamed else None,
        "partner_silent_s": None if math.isinf(view.silent_s) else round(view.silent_s, 1),
        "partner_reachable": is_reachable,
        "has_streamed": own.streamed,
        "has_witness": view.has_witness,
        "last_commit_at": _text(archived.last_commit_at or _last_replayed_commit_at(step)),
        "last_commit_is_exact": archived.is_searched and (bool(archived.last_commit_at) or has_no_backlog),
        "archive": {
            "state": archived.state,
            "bytes": kept - server.received_lsn,
            "left_out": archived.why or archived.plan.left_out,
        },
    }


def _missing_bytes(partners_end: int, kept: int, *, is_fresh: bool) -> int | None:
    """Return the WAL that is known to be missing. An old answer cannot show that none is."""
    if partners_end > kept:
        return partners_end - kept
    return 0 if partners_end and is_fresh else None


def _read_archive(step: Step, server: Server) -> _Archived:
    context = step.context
    archive = context.archive_replay.archive
    words = step.call.request.words
    if archive is None:
        return _Archived("none", is_searched=True)
    if words.get("skip_archive") is True:
        return _Archived("skipped", is_searched=True)
    if words.get("accept_loss") is True or words.get("reads_archive") is False:  # it would delay the takeover
        return _Archived("unread")

    found = _Archived("unreachable", f"the partner's archive has not answered within {ARCHIVE_S:g} s")
    done = threading.Event()

    def read() -> None:
        try:
            _survey(archive, server, found)
        except AgentError as error:
            found.state = "unreachable"
            found.why = str(error.args[0])
            found.plan = ReplayPlan()
        finally:
            done.set()

    context.workers.start("preview-archive", read)
    context.ports.clock.wait(done, ARCHIVE_S)
    return replace(found)


def _survey(archive: PartnerArchive, server: Server, found: _Archived) -> None:
    reader = archive.open()
    if reader is None:
        found.state = "none"
        found.why = ""
        found.is_searched = True
        return

    try:
        found.plan = plan_replay(server, reader.listing(server))
        found.state = "readable"
        found.why = ""
        _find_last_commit(reader, found)
    finally:
        reader.close()


def _find_last_commit(reader: ArchiveReader, found: _Archived) -> None:
    segments = found.plan.segments
    for count in range(1, min(len(segments), SEARCHED_SEGMENTS) + 1):
        reader.download(segments[-count])
        found.last_commit_at = reader.last_commit_at(segments[-count:])
        if found.last_commit_at:
            break
    found.is_searched = bool(found.last_commit_at) or len(segments) <= SEARCHED_SEGMENTS


def _last_replayed_commit_at(step: Step) -> float | None:
    archive = step.context.archive_replay.archive
    return archive.last_replayed_commit_at() if archive else None


def _text(unix_time: float | None) -> str | None:
    return datetime.fromtimestamp(unix_time, UTC).isoformat() if unix_time else None


def as_promoted(step: Step, loss: Mapping[str, object], before: int) -> dict[str, object]:
    """Replace the position by the one at which the term began: WAL may have arrived meanwhile.

    `before` is the lease's highest timeline at the request. This cluster's later ones are of the new term.
    """
    view = step.regions.view()
    server = step.primary_server()

    def is_old(timeline: int) -> bool:
        return timeline <= before or timeline % 2 != view.parity

    forks = [fork for fork in server.history if is_old(fork.timeline)] if server else []
    if not loss or not forks:
        return dict(loss)

    fork = forks[-1]
    end = parse(str(loss["partner_lsn"])) if loss["partner_lsn"] else 0
    if view.lease and is_old(view.lease.timeline):  # or else it follows already
        end = max(end, view.lease.lsn)

    promoted = {**loss, "timeline": fork.timeline, "lsn": show(fork.lsn), **replay_outcome(step)}
    promoted.pop("archive", None)
    if end and loss["has_streamed"]:
        missing = _missing_bytes(end, fork.lsn, is_fresh=step.regions.hears_partner)
        promoted |= {"partner_lsn": show(end), "bytes": missing}
    return promoted


def replay_outcome(step: Step) -> dict[str, object]:
    """Return how the replay ended, as far as this node has done it."""
    replay = step.context.archive_replay.current
    is_here = step.primary() == step.context.me
    last_commit_at = _last_replayed_commit_at(step) if is_here else None
    return {
        "last_commit_at": _text(last_commit_at),
        "last_commit_is_exact": last_commit_at is not None,
        "archive_left_out": replay.left_out if replay and is_here else None,
    }
