"""What several suites of one room share."""

from __future__ import annotations

import os
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from failover_agent.adapters.linux import block_peer, gate
from tests.runner import machine
from tests.support import image_programs, postgres_versions

from .gate_net import Net, gated_net

NFT_S = 60.0  # an agent gives nft less; here nobody's writes wait for it, and a busy machine may stand still


@pytest.fixture(autouse=True)
def patient_with_nft(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(gate, "NFT_TIMEOUT_S", NFT_S)
    monkeypatch.setattr(block_peer, "TIMEOUT_S", NFT_S)


@pytest.fixture
def net() -> Iterator[Net]:
    with gated_net() as made:
        yield made


@pytest.fixture(scope="session", autouse=True)
def pgbackrest_for_the_chosen_version() -> Iterator[None]:
    """Put the hosts' pgBackRest on the PATH for PostgreSQL 16 and later, which Debian 12's cannot read."""
    is_chosen = machine.CHOSEN_POSTGRES and not machine.lacks(machine.LAB)
    if not is_chosen or postgres_versions.major_version(postgres_versions.chosen_bin_dir()) < 16:
        yield
        return
    with tempfile.TemporaryDirectory(prefix="pgbackrest-") as place, pytest.MonkeyPatch.context() as patch:
        own = postgres_versions.own_pgbackrest(machine.CHOSEN_POSTGRES)
        if not own:
            image_programs.install_pgbackrest(Path(place))
        patch.setenv("PATH", str(own or place), prepend=os.pathsep)
        yield


@pytest.fixture(scope="session")
def built_with_ldap() -> None:
    if postgres_versions.build_lacks("ldap"):
        pytest.skip(f"this build of PostgreSQL {machine.CHOSEN_POSTGRES} lacks LDAP")


@pytest.fixture(scope="session")
def built_with_icu() -> None:
    if postgres_versions.build_lacks("icu"):
        pytest.skip(f"this build of PostgreSQL {machine.CHOSEN_POSTGRES} lacks ICU")
