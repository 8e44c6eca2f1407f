"""A region, a controller that has stored a cluster's secrets in it, and a second controller."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.unit.ec2_lab.api_lab import Lab, fresh_lab
from tests.unit.secrets.controllers import FIRST, Controller


@pytest.fixture
def lab(tmp_path: Path) -> Iterator[Lab]:
    with fresh_lab(tmp_path) as made:
        yield made


@pytest.fixture
def first(lab: Lab, tmp_path: Path) -> Controller:
    controller = Controller(lab, tmp_path / "first")
    controller.write(FIRST)
    assert controller.step("store")
    return controller


@pytest.fixture
def second(lab: Lab, tmp_path: Path) -> Controller:
    return Controller(lab, tmp_path / "second")
