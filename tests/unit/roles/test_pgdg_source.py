"""The check of the key of PostgreSQL's apt repository, with the key that this machine's Debian ships."""

from __future__ import annotations

import base64
import importlib.util
from pathlib import Path

import pytest
import yaml

ROOT = Path(__file__).parents[3]
PINNED = yaml.safe_load((ROOT / "roles/primacy/defaults/main/settings.yml").read_text())[
    "primacy_pgdg_fingerprint"
]
SPEC = importlib.util.spec_from_file_location("pgdg_source", ROOT / "plugins/modules/pgdg_source.py")
assert SPEC is not None
assert SPEC.loader is not None
module = importlib.util.module_from_spec(SPEC)
SPEC.loader.exec_module(module)


def armored(data: bytes) -> str:
    body = base64.encodebytes(data).decode()
    return f"-----BEGIN PGP PUBLIC KEY BLOCK-----\n\n{body}-----END PGP PUBLIC KEY BLOCK-----\n"


@pytest.fixture
def binary() -> bytes:
    return bytes(module.DEBIANS_KEY.with_suffix(".gpg").read_bytes())


@pytest.mark.parametrize("typed", [PINNED, f"0x{PINNED.lower()}", f"{PINNED[:20]}  {PINNED[20:]}"])
def test_debians_key_has_the_pinned_fingerprint(typed: str) -> None:
    text = module.DEBIANS_KEY.read_text()

    assert module.checked_key(text, typed).strip() in text


@pytest.mark.parametrize("typed", ["", PINNED[-16:], "0" + PINNED[1:]])
def test_another_or_a_shortened_fingerprint_is_refused(typed: str) -> None:
    with pytest.raises(module.Failure, match=r"^RepositoryKeyWrong"):
        module.checked_key(module.DEBIANS_KEY.read_text(), typed)


def test_a_second_key_is_never_trusted(binary: bytes) -> None:
    other = binary[:20] + bytes([binary[20] ^ 1]) + binary[21:]

    assert module.checked_key(armored(binary) + armored(other), PINNED) == armored(binary)
    with pytest.raises(module.Failure, match=r"^RepositoryKeyWrong"):
        module.checked_key(armored(binary + other), PINNED)


def test_a_truncated_or_malformed_key_is_refused(binary: bytes) -> None:
    for text in ("key.asc", armored(binary[:-5]), armored(b"text")):
        with pytest.raises(module.Failure, match=r"^RepositoryKeyUnreadable"):
            module.checked_key(text, PINNED)


def test_a_url_cannot_add_fields_to_the_source() -> None:
    with pytest.raises(module.Failure, match=r"^RepositoryUnusable"):
        module.entries("copy:/srv/mirror\nTrusted: yes", "", PINNED, "trixie")


@pytest.mark.parametrize(
    ("codename", "version", "is_preferred"),
    [("bookworm", 15, True), ("trixie", 18, False), ("trixie", 19, True)],
)
def test_the_repositorys_pgbackrest_is_preferred_where_debians_is_too_old(
    codename: str, version: int, is_preferred: bool
) -> None:
    assert ("pgbackrest" in module.preferences(codename, version)) == is_preferred
