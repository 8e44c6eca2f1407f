"""A VPC without machines, for tests of packets."""

from __future__ import annotations

import os
from collections.abc import Iterator

import pytest

from .vpc_world import World


@pytest.fixture(scope="module")
def region() -> Iterator[World]:
    made = World(f"vpctest{os.getpid()}")
    yield made
    made.close()


@pytest.fixture
def world(region: World) -> Iterator[World]:
    """The same, as it was made."""
    yield region
    region.restore()
