"""Ansible module: check PostgreSQL's apt repository and its key, and return the files that enable it."""

from __future__ import annotations

import base64
import hashlib
import platform
import re
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

from ansible.module_utils.basic import AnsibleModule
from ansible_collections.primacy.primacy.plugins.module_utils.primacy_base.common.errors import Failure

DOCUMENTATION = r"""
module: pgdg_source
short_description: Check PostgreSQL's apt repository, and return the files that enable it
description:
  - Compares the key with the fingerprint, and lets apt verify the repository's index in a scratch directory.
  - Leaves apt's configuration as it is; pass C(entries) to file_set.
options:
  url: {description: The repository or its mirror., type: str, required: true}
  key:
    description: The ASCII-armored key, or its path on the host. Empty for the one in Debian's packages.
    type: str
    default: ""
  fingerprint: {description: The fingerprint that the key must have., type: str, required: true}
  postgresql_version: {description: The major version that pgBackRest must support., type: int, default: 0}
"""

EXAMPLES = r"""
- name: Check the repository
  primacy.primacy.pgdg_source:
    url: https://apt.postgresql.org/pub/repos/apt
    fingerprint: B97B0AFCAA1A47F044F244A07FCC7D46ACCC4CF8
"""

RETURN = r"""
entries: {description: "The key, the preferences and the source.", type: list, returned: success}
"""

DEBIANS_KEY = Path("/usr/share/postgresql-common/pgdg/apt.postgresql.org.asc")
PACKAGES_WITH_KEY = ("postgresql-common", "postgresql-client-common")  # in Debian 12, and in Debian 13
KEY = Path("/etc/apt/keyrings/primacy-pgdg.asc")
PREFERENCES = "/etc/apt/preferences.d/primacy-pgdg.pref"
SOURCE = "/etc/apt/sources.list.d/primacy-pgdg.sources"
ARMOR = re.compile(r"-----BEGIN PGP PUBLIC KEY BLOCK-----\n(.*?)\n-----END PGP PUBLIC KEY BLOCK-----", re.S)
PUBLIC_KEY_PACKET = 6
APT_TIMEOUT_S = 300
# The first major version for which a release needs the repository's pgBackRest. Debian 12 has 2.45, which is
# older than PostgreSQL 16, and always gets the newer one. Debian 13 has 2.55.
NEEDS_NEWER_PGBACKREST = {"bookworm": 0, "trixie": 19}


def checked_key(text: str, fingerprint: str) -> str:
    """Return the armored block in `text`, if it holds the key with this fingerprint and no other."""
    wanted = re.sub(r"\s|^0X", "", fingerprint.upper())
    block = ARMOR.search(text.replace("\r\n", "\n"))
    try:
        lines = block[1].split("\n") if block else []
        data = base64.b64decode("".join(line for line in lines if ":" not in line and line[:1] != "="))
        found = [_fingerprint(body) for tag, body in _packets(data) if tag == PUBLIC_KEY_PACKET]
    except (ValueError, IndexError, OverflowError):
        found = []
    if not block or not found:
        raise Failure(
            "RepositoryKeyUnreadable",
            "the key of PostgreSQL's repository is not an ASCII-armored public key.",
            "set primacy_pgdg_key to the output of `gpg --armor --export FINGERPRINT`.",
        )
    if found != [wanted]:
        raise Failure(
            "RepositoryKeyWrong",
            f"the key of PostgreSQL's repository has the fingerprint {', '.join(found)}, expected only"
            f" {wanted}.",
            "for a mirror with its own key, set both primacy_pgdg_key and primacy_pgdg_fingerprint.",
        )
    return block[0] + "\n"


# Debian 13 has no gpg, so the fingerprint is computed here: RFC 9580, sections 4.2 and 5.5.4.2.
def _packets(data: bytes) -> Iterator[tuple[int, bytes]]:
    while data:
        if not data[0] & 0x40:  # the legacy format
            tag, start = data[0] >> 2 & 0x0F, 1 + (2 ** (data[0] & 3))
            length = int.from_bytes(data[1:start], "big")
        elif data[1] < 192:
            tag, start, length = data[0] & 0x3F, 2, data[1]
        elif data[1] < 224:
            tag, start, length = data[0] & 0x3F, 3, (data[1] - 192 << 8) + data[2] + 192
        elif data[1] == 255:
            tag, start, length = data[0] & 0x3F, 6, int.from_bytes(data[2:6], "big")
        else:
            raise ValueError("a key has no packets of partial length")
        if not data[0] & 0x80 or start + length > len(data):
            raise ValueError("not a whole packet")
        yield tag, data[start : start + length]
        data = data[start + length :]


def _fingerprint(body: bytes) -> str:
    return hashlib.sha1(b"\x99" + len(body).to_bytes(2, "big") + body).hexdigest().upper()  # noqa: S324


def read_key(given: str, scratch: Path) -> str:
    """Return the given key, or Debian's. Installing its package would set PostgreSQL up too early."""
    if given.startswith("/"):
        if not Path(given).is_file():
            message = f"primacy_pgdg_key is {given}, which this host does not have."
            hint = "for a file on the controller, set it to the file's text with lookup('file', …)."
            raise Failure("RepositoryKeyUnreadable", message, hint)
        return Path(given).read_text(errors="replace")
    if given:
        return given
    if DEBIANS_KEY.is_file():
        return DEBIANS_KEY.read_text()
    failure = ("RepositoryKeyUnreadable", "could not download Debian's postgresql-common, which has the key")
    hint = "check that the host reaches its Debian mirror, or set primacy_pgdg_key"
    _run(["apt-get", "update"], scratch, failure, hint)
    _run(["apt-get", "download", *PACKAGES_WITH_KEY], scratch, failure, hint)
    for deb in scratch.glob("*.deb"):
        _run(["dpkg-deb", "--extract", str(deb), "extracted"], scratch, failure, hint)
    return (scratch / "extracted" / DEBIANS_KEY.relative_to("/")).read_text()


def source(url: str, codename: str, key: Path) -> str:
    return f"Types: deb\nURIs: {url}\nSuites: {codename}-pgdg\nComponents: main\nSigned-By: {key}\n"


def preferences(codename: str, version: int) -> str:
    """Prefer Debian's packages, except for PostgreSQL, whose newer versions need newer libpq and tools."""
    newest = "postgresql-* libpq5 libpq-dev"
    if codename in NEEDS_NEWER_PGBACKREST and version >= NEEDS_NEWER_PGBACKREST[codename]:
        newest += " pgbackrest"
    return "\n".join(
        f"Package: {packages}\nPin: release n={codename}-pgdg\nPin-Priority: {priority}\n"
        for packages, priority in ((newest, 500), ("*", 100))
    )


def verify_index(url: str, codename: str, key: str, scratch: Path) -> None:
    """Let apt fetch the index and check its signature, without touching the host's package lists."""
    for folder in ("sources", "lists/partial"):
        (scratch / folder).mkdir(parents=True)
    (scratch / KEY.name).write_text(key)
    (scratch / KEY.name).chmod(0o644)
    (scratch / "sources/pgdg.sources").write_text(source(url, codename, scratch / KEY.name))
    options = {
        "Dir::Etc::SourceList": "/dev/null",
        "Dir::Etc::SourceParts": scratch / "sources",
        "Dir::State::Lists": scratch / "lists",
        "Dir::Cache": scratch,
        "APT::Update::Error-Mode": "any",
    }
    _run(
        ["apt-get", "update", *(f"--option={name}={value}" for name, value in options.items())],
        scratch,
        ("RepositoryUnusable", f"apt cannot fetch or verify {codename}-pgdg at {url}"),
        "check that the host reaches this URL and that the mirror is complete, or correct primacy_pgdg_url",
    )


def _run(argv: list[str], folder: Path, failure: tuple[str, str], hint: str) -> None:
    """Run a program in `folder`, where `apt-get download` writes. `failure` is a name and a message."""
    name, message = failure
    try:
        done = subprocess.run(argv, cwd=folder, capture_output=True, text=True, timeout=APT_TIMEOUT_S)
    except subprocess.TimeoutExpired:
        raise Failure(name, f"{message}: no result within {APT_TIMEOUT_S} s.", f"{hint}.") from None
    if done.returncode:
        raise Failure(name, f"{message}: {' '.join(done.stderr.split())[:800]}", f"{hint}.")


def entries(
    url: str, given_key: str, fingerprint: str, codename: str, version: int = 0
) -> list[dict[str, str]]:
    """Return the files in an order in which apt never sees the source without its key and preferences."""
    if not re.fullmatch(r"[a-z0-9+]+:/\S+", url):
        hint = "name the directory with dists/ and pool/, such as https://apt.postgresql.org/pub/repos/apt."
        raise Failure("RepositoryUnusable", f"primacy_pgdg_url is {url!r}, expected one URL.", hint)
    with tempfile.TemporaryDirectory() as name:
        scratch = Path(name)
        scratch.chmod(0o755)  # apt verifies as the user _apt
        key = checked_key(read_key(given_key, scratch), fingerprint)
        verify_index(url, codename, key, scratch)
    return [
        {"path": str(KEY.parent), "state": "directory"},
        {"path": str(KEY), "content": key},
        {"path": PREFERENCES, "content": preferences(codename, version)},
        {"path": SOURCE, "content": source(url, codename, KEY)},
    ]


def main() -> None:
    module = AnsibleModule(
        argument_spec={
            "url": {"type": "str", "required": True},
            "key": {"type": "str", "default": "", "no_log": False},
            "fingerprint": {"type": "str", "required": True},
            "postgresql_version": {"type": "int", "default": 0},
        },
        supports_check_mode=True,
    )
    given = module.params
    codename = platform.freedesktop_os_release()["VERSION_CODENAME"]
    try:
        files = entries(
            given["url"], given["key"] or "", given["fingerprint"], codename, given["postgresql_version"]
        )
    except (Failure, OSError) as refused:
        module.fail_json(msg=str(refused))
    module.exit_json(changed=False, entries=files)


if __name__ == "__main__":
    main()
