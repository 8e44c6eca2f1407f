"""A standby cluster loses its only node, and the writer cluster admits the new instance."""

import pytest

from ec2_lab.model import REGIONS
from rehearsal.lab import Lab
from rehearsal.pair import WITNESS_REGION
from rehearsal.waiting import wait_for
from tests.lab.clusters import INIT_DEVELOPMENT
from tests.lab.replace.shop import SOON_S, Shop

pytestmark = [pytest.mark.lab, pytest.mark.timeout(5400)]

CLUSTER = INIT_DEVELOPMENT


def declare(shop, far):
    far.init("--development", "--cidr=10.1.0.0/16")
    far.set(primacy_vip_writer="172.16.53.1", primacy_vip_reader="172.16.53.2", primacy_app_host=False)
    far.set(primacy_egress="nat-gateway")
    for one, other in ((shop, far), (far, shop)):
        secrets = "{{ inventory_dir }}/../" + other.lab.secrets.name
        one.set(
            primacy_partner={"cluster": other.name, "region": other.lab.region, "secrets_dir": secrets},
            primacy_witness_region=WITNESS_REGION,
            primacy_secrets_dir=str(one.lab.secrets),  # one command reads both inventories
        )


@pytest.fixture(scope="module")
def far(shop):
    standby = Shop(Lab(shop.lab.name, REGIONS[1]), "shop-dr")
    if not standby.lab.own_inventory.exists():
        declare(shop, standby)
        for one in (shop, standby, shop, standby):
            one.primacy("apply")
    return standby


def await_replay(shop, far):
    written = shop.cluster.query(shop.cluster.primary(), "select pg_current_wal_lsn()")
    query = f"select pg_last_wal_replay_lsn() >= '{written}'"
    wait_for("the standby leader to stream", lambda: far.cluster.try_query("db1", query) == "t", SOON_S, 1)


def test_the_lost_standby_leader_streams_again_from_its_kept_volume(shop, far):
    await_replay(shop, far)

    with shop.writing():
        far.terminate("db1")
        far.primacy("replace", "db1", "--keep-volume", f"--partner={shop.lab.own_inventory}", "--yes")

    await_replay(shop, far)
    receivers = shop.cluster.query(shop.cluster.primary(), "select client_addr from pg_stat_replication")
    assert far.instance("db1")["PrivateIpAddress"] in receivers.split()
