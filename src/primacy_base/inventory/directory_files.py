"""Checks the keytab, the directory's CA and the bind password before they are installed."""

from __future__ import annotations

import io
import ssl
import struct
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

KEYTAB = "postgres.keytab"
_AES = {17, 18, 19, 20}  # encryption types of RFC 3962 and RFC 8009


class Key(NamedTuple):
    principal: str
    version: int
    encryption_type: int


def problems(secrets_dir: str, principal: str, ca_file: str, password_file: str) -> list[str]:
    """Return one message per file that the settings need and that cannot work."""
    directory = Path(secrets_dir).expanduser()
    found = list(_keytab_problems(directory / KEYTAB, principal)) if principal else []
    if ca_file:
        try:
            text = (directory / ca_file).read_text()
            ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(cadata=text)
        except (OSError, ValueError, TypeError):
            text = ""
        if not text or "PRIVATE KEY" in text:
            found.append(
                f"postgresql_ldap_ca_file: {directory / ca_file} is missing, or is not a file of"
                " certificates. HINT: put the directory's CA certificate there, as PEM and without its key."
            )
    password = directory / password_file
    # With an empty password, a bind is anonymous and succeeds (RFC 4513, 5.1.2).
    if password_file and not (password.is_file() and password.read_bytes().strip()):
        found.append(f"bind_password_file: {password} is missing or empty. HINT: put the password there.")
    return [f"DirectoryRefused: {problem}" for problem in found]


def _keytab_problems(path: Path, principal: str) -> Iterator[str]:
    hint = f"HINT: export the keys of {principal} to this file (docs/how-to/directory-logins.md)."
    try:
        keys = list(keys_of(path.read_bytes()))
    except OSError as error:
        yield f"the keytab {path} cannot be read: {error.strerror}. {hint}"
        return
    except (ValueError, struct.error):
        yield f"{path} is not a keytab, or is truncated. {hint}"
        return
    # Active Directory ignores the case of a service principal name.
    own = [key for key in keys if key.principal.lower() == principal.lower()]
    if not own:
        others = ", ".join(sorted({key.principal for key in keys})) or "no key"
        yield f"the keytab {path} has {others}, but not {principal}. {hint}"
        return
    newest = max(key.version for key in own)
    if not any(key.version == newest and key.encryption_type in _AES for key in own):
        yield (
            f"the keytab {path} has no AES key of version {newest}. HINT: in Active Directory, set the"
            " account's msDS-SupportedEncryptionTypes to 24, and export the keytab again."
        )


def keys_of(keytab: bytes) -> Iterator[Key]:
    """Yield the entries of a keytab in format version 2. Raises ValueError or struct.error."""
    if keytab[:2] != b"\x05\x02":
        raise ValueError("unknown format")
    file = io.BytesIO(keytab[2:])
    while (head := file.read(4)) and (size := struct.unpack(">i", head)[0]):
        entry = io.BytesIO(_exactly(file, abs(size)))
        if size < 0:  # a deleted entry
            continue
        (components,) = struct.unpack(">H", entry.read(2))
        realm, *parts = (_counted(entry).decode() for _ in range(components + 1))
        version, encryption_type = struct.unpack(">8xBH", entry.read(11))
        _counted(entry)  # the key
        long_version = int.from_bytes(entry.read(4), "big")
        yield Key(f"{'/'.join(parts)}@{realm}", long_version or version, encryption_type)


def _counted(file: io.BytesIO) -> bytes:
    return _exactly(file, struct.unpack(">H", file.read(2))[0])


def _exactly(file: io.BytesIO, size: int) -> bytes:
    data = file.read(size)
    if len(data) != size:
        raise ValueError("truncated")
    return data
