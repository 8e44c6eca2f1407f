"""Reads a certificate's expiry and name. Importing `cryptography` would delay the agent's start."""

from __future__ import annotations

import calendar
import contextlib
import ssl
from collections.abc import Mapping
from pathlib import Path

_VERSION_TAG, _UTC_TIME_TAG = 0xA0, 0x17
_COMMON_NAME = b"\x55\x04\x03"  # OID 2.5.4.3


def expiries(paths: Mapping[str, Path]) -> tuple[tuple[str, float], ...]:
    """Return each name with its certificate's end, in seconds since 1970. Omits unreadable files."""
    found = []
    for name, path in paths.items():
        with contextlib.suppress(OSError, ValueError, IndexError):
            found.append((name, _not_after(path.read_text())))
    return tuple(found)


def _not_after(pem: str) -> float:
    """Return notAfter of the first certificate (RFC 5280, 4.1)."""
    first = pem[pem.index(ssl.PEM_HEADER) : pem.index(ssl.PEM_FOOTER)] + ssl.PEM_FOOTER
    tag, text = _elements(_fields(ssl.PEM_cert_to_DER_cert(first))[3])[1]
    if tag == _UTC_TIME_TAG:
        text = (b"20" if text < b"50" else b"19") + text
    return float(calendar.timegm((int(text[:4]), *(int(text[at : at + 2]) for at in range(4, 14, 2)))))


def common_name(der: bytes) -> str:
    """Return the common name of the certificate's subject; empty if it has none or cannot be read."""
    with contextlib.suppress(ValueError, IndexError):
        for _, attributes in _elements(_fields(der)[4]):
            (_, oid), (_, value) = _elements(_elements(attributes)[0][1])
            if oid == _COMMON_NAME:
                return value.decode(errors="backslashreplace")
    return ""


def _fields(der: bytes) -> list[bytes]:
    """Return serial number, signature algorithm, issuer, validity, subject and the fields after them."""
    certificate = _elements(der)[0][1]
    return [value for tag, value in _elements(_elements(certificate)[0][1]) if tag != _VERSION_TAG]


def _elements(der: bytes) -> list[tuple[int, bytes]]:
    """Split DER into tags and values."""
    found = []
    while der:
        start, length = 2, der[1]
        if length > 0x7F:  # the number of bytes that hold the length
            start += length - 0x80
            length = int.from_bytes(der[2:start])
        found.append((der[0], der[start : start + length]))
        der = der[start + length :]
    return found
