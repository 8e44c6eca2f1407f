"""Save the lease for the agent's next run in the same boot (in run_dir, which a reboot clears)."""

from __future__ import annotations

from dataclasses import dataclass

from failover_agent.core.model import Absent, Holder, LeaseItem, Version
from failover_agent.core.snapshot import HeldLease
from failover_agent.json_values import NotUnderstood, decode_item, encode
from failover_agent.ports import StateFiles

STATE_FILE = "lease"


@dataclass(frozen=True, slots=True)
class Identity:
    """The renewing agent's identity, written to the lease item (L2) and the state file."""

    cluster: str
    holder: Holder
    boot_id: str
    agent: str = ""  # the agent's version
    fences: bool = False  # fencing is configured, so a claim names the previous holder
    claimants: tuple[str, ...] = ()  # nodes that may claim next in async mode (P2); empty: any
    begins_with_clients: bool = True  # the first lease item gives this generation the clients (T1)
    resumes: bool = False  # a lease that runs out during a DynamoDB outage may be resumed (P6)


@dataclass(frozen=True, slots=True)
class Pending:
    """A write that was or is about to be sent, and whose outcome is unknown. Retried unchanged."""

    item: LeaseItem
    only_if: Absent | Version
    first_sent: float


class SavedLease:
    def __init__(self, state_files: StateFiles, identity: Identity) -> None:
        self._state_files = state_files
        self._id = identity

    def save(self, held_lease: HeldLease | None, pending: Pending | None) -> None:
        """Save the lease and the pending write durably. Raises AgentError."""
        self._state_files.save(
            STATE_FILE,
            {
                "boot_id": self._id.boot_id,
                "cluster": self._id.cluster,
                "name": self._id.holder.name,
                "instance_id": self._id.holder.instance_id,
                "item": encode(held_lease.item) if held_lease else None,
                "valid_until": held_lease.valid_until if held_lease else 0.0,
                "was_primary": held_lease.was_primary if held_lease else False,
                "beat_sent": held_lease.beat_sent if held_lease else 0.0,
                "pending": encode(pending.item) if pending else None,
                "first_sent": pending.first_sent if pending else 0.0,
            },
        )

    def forget(self) -> None:
        self._state_files.forget(STATE_FILE)

    def load(self) -> tuple[HeldLease, Pending | None] | None:
        """Return the lease saved by a previous run in the same boot and instance (L2), or None."""
        saved = self._state_files.load(STATE_FILE)
        if saved is None:
            return None
        item = saved.get("item")
        if not isinstance(item, dict):
            return None

        ours = (self._id.boot_id, self._id.cluster, self._id.holder.name, self._id.holder.instance_id)
        if ours != tuple(saved.get(key) for key in ("boot_id", "cluster", "name", "instance_id")):
            return None

        try:
            held_lease = HeldLease(
                decode_item(item),
                float(str(saved["valid_until"])),
                bool(saved["was_primary"]),
                float(str(saved.get("beat_sent", 0.0))),
            )
            sent = saved["pending"]
            if not isinstance(sent, dict):
                return held_lease, None
            version = Version(held_lease.epoch, held_lease.item.token)
            return held_lease, Pending(decode_item(sent), version, float(str(saved["first_sent"])))
        except (KeyError, TypeError, ValueError, NotUnderstood):  # written by another version
            return None
