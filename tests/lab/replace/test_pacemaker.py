"""Under Pacemaker, a working primary is replaced, and the new node's vote carries the next failover."""

import pytest

from tests.lab.clusters import INIT_PACEMAKER
from tests.lab.pacemaker.looks import wait_until_agreed

pytestmark = [pytest.mark.lab, pytest.mark.timeout(5400)]

CLUSTER = INIT_PACEMAKER


def fence_count(shop, node):
    return shop.lab.execute(node, "stonith_admin", "--history=*", "--output-as=xml").count("<fence_event ")


def delay_corosync_at_boot(shop, node):
    """A lab host reboots in 3 s, and would rejoin before the others have declared it lost."""
    directory = "/etc/systemd/system/corosync.service.d"
    drop_in = f"printf '[Service]\\nExecStartPre=/bin/sleep 20\\n' >{directory}/slow-boot.conf"
    shop.lab.execute(node, "sh", "-ec", f"mkdir -p {directory}; {drop_in}; sync")


def test_a_working_primary_is_replaced_without_being_fenced(shop):
    primary = wait_until_agreed(shop.cluster)
    old = shop.instance(primary)
    fences = fence_count(shop, primary)

    with shop.writing():
        shop.primacy("replace", primary, "--yes")

    successor = wait_until_agreed(shop.cluster)
    assert successor != primary
    assert fence_count(shop, successor) == fences
    assert shop.state_of(old) == "terminated"


def test_a_power_loss_drill_passes(shop):
    primary = wait_until_agreed(shop.cluster)
    delay_corosync_at_boot(shop, primary)

    with shop.writing():
        shop.primacy("drill", "power-loss", "--yes")

    assert wait_until_agreed(shop.cluster) != primary
