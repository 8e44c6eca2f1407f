"""Pulses and their answers on the wire: a few words, and a code that only the two nodes can make.

Each node has a secret of its own. Of it and the asker's name it makes a key, which the asker is told over
mTLS: so a packet proves as much as a certificate does, and a node needs no list of keys.
"""

from __future__ import annotations

import hmac
from dataclasses import dataclass

from failover_agent.core.lease.heartbeats import Heartbeat, HeartbeatAnswer

MOST_BYTES = 512
_CODE_BYTES = 16
_HEARTBEAT, _ANSWER = "pulse-1", "answer-1"


@dataclass(frozen=True, slots=True)
class SentHeartbeat:
    by: str
    sent_at: float  # by the sender's clock, which never steps back while an epoch of its lasts
    heartbeat: Heartbeat


def key_of(secret: bytes, asker: str) -> bytes:
    return hmac.digest(secret, asker.encode(), "sha256")


def heartbeat_packet(key: bytes, sent: SentHeartbeat) -> bytes:
    heartbeat = sent.heartbeat
    return _sealed(key, _HEARTBEAT, sent.by, f"{sent.sent_at:.6f}", heartbeat.epoch, heartbeat.token)


def read_heartbeat(secret: bytes, packet: bytes) -> SentHeartbeat | None:
    """None: it is no pulse of who it says it is."""
    words = _words(packet, _HEARTBEAT, 5)
    if words is None or not _is_sealed(key_of(secret, words[1]), packet):
        return None
    _kind, by, sent_at, epoch, token = words
    return SentHeartbeat(by, float(sent_at), Heartbeat(int(epoch), token))


def answer_packet(key: bytes, to: SentHeartbeat, answer: HeartbeatAnswer) -> bytes:
    """Repeats when the pulse was sent: so its sender has nothing to remember."""
    said = (answer.noted, *answer.sealed, f"{answer.suspects_after_s:g}")
    return _sealed(key, _ANSWER, answer.name, f"{to.sent_at:.6f}", to.heartbeat.epoch, *said)


def read_answer(keys: dict[str, bytes], packet: bytes) -> tuple[HeartbeatAnswer, int, float] | None:
    """The answer, and of its pulse epoch and sending time. None: it is nobody's whose key is in `keys`."""
    words = _words(packet, _ANSWER, 8)
    if words is None or words[1] not in keys or not _is_sealed(keys[words[1]], packet):
        return None
    _kind, name, sent_at, epoch, noted, sealed_epoch, sealed_version, patience_s = words
    answer = HeartbeatAnswer(name, int(noted), (int(sealed_epoch), int(sealed_version)), float(patience_s))
    return answer, int(epoch), float(sent_at)


def _sealed(key: bytes, *words: object) -> bytes:
    text = " ".join(map(str, words)).encode()
    return hmac.digest(key, text, "sha256")[:_CODE_BYTES] + text


def _is_sealed(key: bytes, packet: bytes) -> bool:
    wanted = hmac.digest(key, packet[_CODE_BYTES:], "sha256")[:_CODE_BYTES]
    return hmac.compare_digest(wanted, packet[:_CODE_BYTES])


def _words(packet: bytes, kind: str, count: int) -> list[str] | None:
    """Not trusted yet."""
    words = packet[_CODE_BYTES:].decode(errors="replace").split(" ")
    return words if len(words) == count and words[0] == kind else None
