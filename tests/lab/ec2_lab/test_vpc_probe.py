"""Packet-level tests of the probe's packet capture."""

from __future__ import annotations

import os
import select
from collections.abc import Iterator

import pytest

from ec2_lab.probe import packets
from ec2_lab.probe.packets import Probe
from ec2_lab.probe.reading import Host
from tests.runner.features import LAB_PREFIX

from .vpc_world import ADDRESSES, ANSWER_S, PORT, World, eni

pytestmark = pytest.mark.lab

APP1 = Host("app1", "i-1", eni("app1"), "subnet-a", (ADDRESSES["app1"],), "", True, ("sg-app",))


@pytest.fixture
def world() -> Iterator[World]:
    made = World(f"{LAB_PREFIX}-probetest{os.getpid()}")
    yield made
    made.close()


def test_packets_that_arrived_while_the_prober_was_stopped_are_received(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Method: the deadline has passed before listening begins, and the packet is already queued."""
    monkeypatch.setattr(packets, "LISTEN_S", 0.0)
    question = Probe(APP1, ADDRESSES["app1"], ADDRESSES["db1"], PORT)
    with (
        world["db1"].do(lambda: packets._sniffer("eth0")) as sniffer,
        world["app1"].do(lambda: packets._send(question, packets.FIRST_PORT)),
    ):
        assert select.select([sniffer], [], [], ANSWER_S)[0]

        assert ("db1", 0) in packets._hear({sniffer: "db1"}, 1)
