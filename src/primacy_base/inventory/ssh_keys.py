"""Reads `primacy_ssh_public_keys`: lines of authorized_keys."""

from __future__ import annotations

import base64
import re

from . import Refused

SETTING = "primacy_ssh_public_keys"
_OPTION = r'[A-Za-z][\w-]*(?:="(?:\\.|[^"\\])*")?'
_OPTIONS = f"{_OPTION}(?:,{_OPTION})*"
_LINE = re.compile(rf"(?:{_OPTIONS}\s+)??((?:ssh|ecdsa|sk)-[\w@.-]+)\s+([A-Za-z0-9+/=]+)(?:\s.*)?")
_HINT = (
    "paste the line of the .pub file, such as `ssh-ed25519 AAAA… ann@laptop`. `ssh-keygen -i -f FILE`"
    " converts PuTTY's format."
)


def declared(value: object) -> list[str]:
    """Return the lines. An entry may have several, with comments between them. Raises Refused."""
    entries = value if isinstance(value, list | tuple) else [value or ""]
    found: list[str] = []
    for number, entry in enumerate(entries, 1):
        if "PRIVATE KEY" in str(entry):  # which the message must not show
            raise Refused("SshKeyInvalid", f"entry {number} of {SETTING} is a private key.", _HINT)
        lines = [line.strip() for line in str(entry or "").splitlines()]
        found += [line for line in lines if line and not line.startswith("#")]

    for line in found:
        if not key_in(line):
            message = f"{SETTING} has '{line[:60]}', which is no complete OpenSSH public key."
            raise Refused("SshKeyInvalid", message, _HINT)
    return list(dict.fromkeys(found))


def key_in(line: str) -> str:
    """Return a line's key as `TYPE BASE64`, without options and comment; empty if it has none."""
    match = _LINE.fullmatch(line.strip())
    if not match or line.lstrip().startswith("#"):
        return ""
    try:
        rest = base64.b64decode(match[2], validate=True)
    except ValueError:
        return ""

    fields = []  # each begins with its length
    while rest and (end := 4 + int.from_bytes(rest[:4])) <= len(rest):
        fields.append(rest[4:end])
        rest = rest[end:]
    is_complete = not rest and len(fields) > 1 and fields[0] == match[1].encode()
    return f"{match[1]} {match[2]}" if is_complete else ""
