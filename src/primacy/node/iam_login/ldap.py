"""The two LDAP messages of a simple bind (RFC 4511, section 4.2), in BER. No I/O."""

from __future__ import annotations

from dataclasses import dataclass, field

MAX_BYTES = 70_000  # PostgreSQL accepts passwords up to 65,535 bytes
_INTEGER, _STRING, _ENUMERATED, _SEQUENCE = 0x02, 0x04, 0x0A, 0x30
_BIND_REQUEST, _BIND_RESPONSE, _SIMPLE = 0x60, 0x61, 0x80
_SUCCESS, _INVALID_CREDENTIALS = b"\x00", b"\x31"


class Malformed(ValueError):
    """The bytes are not a simple bind."""


class Incomplete(Malformed):
    """The bytes end too early."""


@dataclass(frozen=True, slots=True)
class Bind:
    """A simple bind."""

    message_id: bytes
    name: str = field(repr=False)
    password: bytes = field(repr=False)


def parse(data: bytes) -> Bind:
    """Parse the first message. Raises Incomplete if more bytes can complete it, else Malformed."""
    message, _ = _take(data, _SEQUENCE)
    try:
        message_id, rest = _take(message, _INTEGER)
        version, rest = _take(_take(rest, _BIND_REQUEST)[0], _INTEGER)
        name, rest = _take(rest, _STRING)
        password, rest = _take(rest, _SIMPLE)
        if rest or version != b"\x03" or not 1 <= len(message_id) <= 4:
            raise Malformed
        return Bind(message_id, name.decode(), password)
    except (Incomplete, UnicodeDecodeError):
        raise Malformed from None


def request(name: str, password: bytes) -> bytes:
    """Encode a simple bind."""
    bind = _element(_INTEGER, b"\x03") + _element(_STRING, name.encode()) + _element(_SIMPLE, password)
    return _element(_SEQUENCE, _element(_INTEGER, b"\x01") + _element(_BIND_REQUEST, bind))


def response(bind: Bind, refusal: str | None) -> bytes:
    """Encode the response. PostgreSQL logs the reason of a refusal as `LDAP diagnostics`."""
    code = _element(_ENUMERATED, _SUCCESS if refusal is None else _INVALID_CREDENTIALS)
    result = code + _element(_STRING, b"") + _element(_STRING, (refusal or "").encode())
    return _element(_SEQUENCE, _element(_INTEGER, bind.message_id) + _element(_BIND_RESPONSE, result))


def _take(data: bytes, tag: int) -> tuple[bytes, bytes]:
    """Return the content of the first element, and the bytes after it."""
    if len(data) < 2:
        raise Incomplete
    if data[0] != tag or data[1] == 0x80 or data[1] > 0x84:  # LDAP has no indefinite lengths
        raise Malformed
    start = 2 + max(0, data[1] - 0x80)
    size = int.from_bytes(data[2:start]) if start > 2 else data[1]
    if size > MAX_BYTES:
        raise Malformed
    if start + size > len(data):
        raise Incomplete
    return data[start : start + size], data[start + size :]


def _element(tag: int, content: bytes) -> bytes:
    return bytes((tag, 0x84)) + len(content).to_bytes(4) + content
