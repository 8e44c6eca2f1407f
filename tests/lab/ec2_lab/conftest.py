"""A VPC without hosts, for packet-level tests."""

from __future__ import annotations

import os
from collections.abc import Iterator

import pytest

from tests.runner.features import LAB_PREFIX

from .vpc_world import World


@pytest.fixture(scope="module")
def region() -> Iterator[World]:
    made = World(f"{LAB_PREFIX}-vpctest{os.getpid()}")
    yield made
    made.close()


@pytest.fixture
def world(region: World) -> Iterator[World]:
    """The shared VPC, in its initial state."""
    yield region
    region.restore()
