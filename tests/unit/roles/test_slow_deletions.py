"""A teardown waits for a gateway's deletion, and keeps the rest of the network if that fails."""

from __future__ import annotations

from unittest.mock import Mock

import pytest

from primacy.controller.network import removal
from primacy.controller.network.vpc import NAT, SUBNET, Part
from primacy_base.common.errors import Failure

pytestmark = pytest.mark.guard


def gateway(state):
    return Part(NAT, "nat-1", {"VpcId": "vpc-1", "State": state})


def delete_all(ec2, monkeypatch, *listings):
    """The lab deletes a gateway at once, so `listings` has what EC2 shows at each look."""
    monkeypatch.setattr(removal, "listed", Mock(side_effect=listings))
    monkeypatch.setattr(removal.aws, "STEP_S", 0)
    return removal._delete_all(ec2, [gateway("available"), Part(SUBNET, "subnet-1", {})])


def test_the_subnet_is_deleted_once_its_gateway_is_gone(monkeypatch):
    ec2 = Mock()

    assert delete_all(ec2, monkeypatch, [gateway("deleting")], []) == {}
    assert [name for name, _, _ in ec2.mock_calls] == ["delete_nat_gateway", "delete_subnet"]


def test_the_subnet_stays_if_the_deletion_fails(monkeypatch):
    ec2 = Mock()

    with pytest.raises(Failure, match="NetworkNotDeleted"):
        delete_all(ec2, monkeypatch, [gateway("deleting")], [gateway("delete-failed")])

    ec2.delete_subnet.assert_not_called()
