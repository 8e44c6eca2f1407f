"""The wire format of heartbeats and their replies: a few fields and an HMAC.

Each node derives a key from its own secret and the sender's name, and gives it to the sender over mTLS. So a
packet proves as much as a certificate does, and a node needs no list of keys.
"""

from __future__ import annotations

import hmac
from dataclasses import dataclass

from failover_agent.core.lease.heartbeats import Heartbeat, HeartbeatAnswer

MOST_BYTES = 512
_CODE_BYTES = 16
_HEARTBEAT = "pulse-1"
_ANSWER = "answer-1"


@dataclass(frozen=True, slots=True)
class SentHeartbeat:
    by: str
    sent_at: float  # the time on the sender's clock, which never steps back within one of its epochs
    heartbeat: Heartbeat


def key_of(secret: bytes, asker: str) -> bytes:
    return hmac.digest(secret, asker.encode(), "sha256")


def heartbeat_packet(key: bytes, sent: SentHeartbeat) -> bytes:
    heartbeat = sent.heartbeat
    return _sealed(key, _HEARTBEAT, sent.by, f"{sent.sent_at:.6f}", heartbeat.epoch, heartbeat.token)


def read_heartbeat(secret: bytes, packet: bytes) -> SentHeartbeat | None:
    """Parse a heartbeat. Returns None if it is malformed or not authentic."""
    parts = _parts(packet, _HEARTBEAT, 5)
    if parts is None or not _is_sealed(key_of(secret, parts[1]), packet):
        return None
    _kind, by, sent_at, epoch, token = parts
    return SentHeartbeat(by, float(sent_at), Heartbeat(int(epoch), token))


def answer_packet(key: bytes, to: SentHeartbeat, answer: HeartbeatAnswer) -> bytes:
    """Build a reply. It echoes the heartbeat's send time, so that the sender needs no state."""
    values = (answer.acknowledged_epoch, *answer.sealed, f"{answer.suspects_after_s:g}")
    return _sealed(key, _ANSWER, answer.name, f"{to.sent_at:.6f}", to.heartbeat.epoch, *values)


def read_answer(keys: dict[str, bytes], packet: bytes) -> tuple[HeartbeatAnswer, int, float] | None:
    """Return the reply with its heartbeat's epoch and send time; None unless a key in `keys` signed it."""
    parts = _parts(packet, _ANSWER, 8)
    if parts is None or parts[1] not in keys or not _is_sealed(keys[parts[1]], packet):
        return None
    _kind, name, sent_at, epoch, acknowledged_epoch, sealed_epoch, sealed_version, patience_s = parts
    answer = HeartbeatAnswer(
        name, int(acknowledged_epoch), (int(sealed_epoch), int(sealed_version)), float(patience_s)
    )
    return answer, int(epoch), float(sent_at)


def _sealed(key: bytes, *parts: object) -> bytes:
    text = " ".join(map(str, parts)).encode()
    return hmac.digest(key, text, "sha256")[:_CODE_BYTES] + text


def _is_sealed(key: bytes, packet: bytes) -> bool:
    wanted = hmac.digest(key, packet[_CODE_BYTES:], "sha256")[:_CODE_BYTES]
    return hmac.compare_digest(wanted, packet[:_CODE_BYTES])


def _parts(packet: bytes, kind: str, count: int) -> list[str] | None:
    """Split a packet into fields, which are not authenticated yet."""
    parts = packet[_CODE_BYTES:].decode(errors="replace").split(" ")
    return parts if len(parts) == count and parts[0] == kind else None
