"""Fixtures for the tests of a network among neighbours."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from ec2_lab.api import connect_endpoints, moto_gateways
from tests.unit.ec2_lab.api_lab import Lab, fresh_lab


@pytest.fixture
def lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Lab]:
    """A region whose gateways and endpoints change at once."""
    monkeypatch.setattr(connect_endpoints, "CHANGING_S", 0)
    monkeypatch.setattr(connect_endpoints, "UNLISTED_S", 0)
    monkeypatch.setattr(moto_gateways, "CHANGING_S", 0)
    with fresh_lab(tmp_path) as lab:
        yield lab


@pytest.fixture
def ec2(lab: Lab) -> Any:
    return lab.client("ec2")
