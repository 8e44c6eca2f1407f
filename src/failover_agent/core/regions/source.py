"""The source of a physical migration, presented as a partner that has no agents (X10). Pure.

The source keeps no term, and none is ever derived from what its servers do: a revived source would otherwise
make this cluster discard its commits. Its part in the pair is the opposite of the one in this cluster's own
lease, until `primacy migrate switch` has recorded a handover.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Literal, cast, get_args

from failover_agent.core.model import Fork, LeaseItem, NodeReport, Pairing, Server, ServerState, Unknown
from failover_agent.core.regions import terms
from failover_agent.core.regions.partner import PartnerAnswer, PartnerLease, qualified
from failover_agent.core.replication.slots import RetainedWal

NAME = "source"  # in place of a partner's name
KEY = "move-in"  # of the handover's item in DynamoDB
NOWHERE = Fork(0, 0)  # a position that no standby has

State = Literal["switching", "handed", "canceled", "aborted"]


@dataclass(frozen=True, slots=True)
class Handover:
    """The last attempt to give a term to this cluster. Every write of it is conditional."""

    state: State
    term: int
    token: str  # new at every write
    end: Fork = NOWHERE  # handed: where the source's WAL ends
    at: int = 0  # Unix time

    @classmethod
    def of(cls, record: Mapping[str, str]) -> Handover:
        """Raises KeyError or ValueError if the record is not one of `to_record`."""
        if record["state"] not in get_args(State):
            raise ValueError(f"unknown state {record['state']}")
        end = Fork(int(record["timeline"]), int(record["lsn"]))
        return cls(cast(State, record["state"]), int(record["term"]), record["token"], end, int(record["at"]))

    def to_record(self) -> dict[str, str]:
        position = {"timeline": str(self.end.timeline), "lsn": str(self.end.lsn)}
        return {
            "state": self.state,
            "term": str(self.term),
            "token": self.token,
            "at": str(self.at),
            **position,
        }

    def follows_upon(self, own: Pairing) -> bool:
        """True if the standby cluster with this pairing has been given the next term."""
        return self.state == "handed" and own.state == "standby" and self.term == own.term + 1


@dataclass(frozen=True, slots=True)
class SourceServer:
    """One of the source's servers, as SQL shows it."""

    name: str
    server: Server
    oldest_wal: int = 0
    upstreams: tuple[tuple[str, int], ...] = ()  # each host and port in its primary_conninfo
    follows_us: bool = False  # all of these are the replication ports of this cluster's nodes
    application_name: str = ""  # the name under which it streams
    has_read_its_wal: bool = False  # until it asks for more, a standby's position is only that of its replay
    promoter: str = ""  # the setting or file by which it would leave recovery without the operator

    @property
    def is_primary(self) -> bool:
        return self.server.state is ServerState.PRIMARY

    @property
    def end(self) -> Fork:
        return Fork(self.server.timeline, self.server.received_lsn)


def name_of(address: str) -> str:
    """Return a server's qualified name (X5)."""
    return qualified(NAME, address.replace(".", "-").replace(":", "-"))


def head(servers: Sequence[SourceServer]) -> SourceServer | None:
    """Return the primary with the latest timeline, or else the standby that best follows this cluster."""
    primaries = [one for one in servers if one.is_primary]
    candidates = primaries or [one for one in servers if one.follows_us]
    return max(
        candidates, key=lambda one: (one.server.streaming, one.end.timeline, one.end.lsn), default=None
    )


def answer(
    cluster: str,
    system_identifier: str,
    own: LeaseItem | None,
    handover: Handover | None,
    servers: Sequence[SourceServer],
) -> PartnerAnswer:
    """Return what a partner's holder would answer. `servers` are those that have answered."""
    holder = head(servers)
    pairing = _pairing(cluster, own.pairing if own else None, handover, holder)
    shown = holder or next(iter(servers), None)
    report = NodeReport(
        name=shown.name if shown else NAME,
        az="",
        instance_id="",
        server=shown.server if shown else Unknown("none of the source's servers answers"),
        epoch=0,
        holds_lease=holder is not None,
        serving=holder is not None and holder.is_primary,
        leads=holder is not None and not holder.is_primary,
        hears_partner=True,
        kept=RetainedWal(oldest_wal=shown.oldest_wal if shown else 0),
    )
    end = holder.end if holder else NOWHERE
    highest = max((one.server.timeline for one in servers), default=0)
    name = holder.name.rpartition(".")[2] if holder else ""
    return PartnerAnswer(
        PartnerLease(system_identifier, pairing, name, end.timeline, highest, end.lsn), report
    )


def _pairing(
    cluster: str, own: Pairing | None, handover: Handover | None, holder: SourceServer | None
) -> Pairing:
    """Return the source's part. A term of this cluster always has `handed_at`, or it would count as taken."""
    parity = terms.parity_of(cluster, NAME)
    if own is None:
        return Pairing(cluster, terms.next_own(0, 1 - parity), "writer")
    if not own.is_attached:
        return Pairing(cluster, own.term, "detached", handed_at=NOWHERE)
    if own.term % 2 == parity:
        return Pairing(cluster, own.term, "standby", handed_at=NOWHERE)
    if handover is None or not handover.follows_upon(own):
        return Pairing(cluster, own.term, "writer")

    was_promoted_since = holder is not None and holder.is_primary
    return Pairing(
        cluster, handover.term, "standby", handed_at=NOWHERE if was_promoted_since else handover.end
    )
