"""A primary that is cut off from its standbys is replaced, although it renews its lease (S13)."""

from dataclasses import replace

import pytest
from tests.support.requests import give, place
from tests.support.safety import overlapping_gates
from tests.support.world import World

from failover_agent.core.model import Version
from failover_agent.errors import LossNotAccepted, StoreUnreachable

pytestmark = pytest.mark.guard


def cluster(*names, mode="quorum"):
    world = World(*(names or ("db1", "db2", "db3")), mode=mode, failsafe=True, most_members=2)
    assert world.bring_up() == "db1"
    world.run(8)
    return world


def cut_off(world, *standbys):
    world.cut_links |= {frozenset(("db1", name)) for name in standbys}
    world.lagging |= set(standbys)


def has_successor(world):
    return any(world.acknowledges(name) for name in world.nodes if name != "db1")


@pytest.mark.parametrize("mode", ["quorum", "strict"])
def test_two_standbys_replace_it_with_every_commit(mode):
    world = cluster(mode=mode)
    epoch = world.lease().epoch
    cut_off(world, "db2", "db3")

    world.run_until(lambda: world.said("revoked"), 2 * world.timings.ttl_s)
    world.lagging.clear()
    world.run_until(lambda: has_successor(world), 2 * world.timings.ttl_s)

    assert len(world.said("revoked")) == 1
    assert all(item.sync.k for item in world.nodes["db1"].store.writes[-10:] if item.epoch == epoch)
    assert world.postgres(world.primary()).disk.end >= world.acknowledged["db1"]
    assert world.lease().revoked_by == ""
    assert overlapping_gates(world) == []


@pytest.mark.parametrize(
    ("names", "mode", "cut", "members"),
    [
        (("db1", "db2", "db3"), "quorum", ("db2",), ("db3",)),
        (("db1", "db2"), "quorum", ("db2",), ()),
        (("db1", "db2", "db3"), "async", ("db2", "db3"), ()),
    ],
    ids=["one of two standbys", "the only standby", "async"],
)
def test_it_stays_unless_two_standbys_miss_it_and_nothing_would_be_lost(names, mode, cut, members):
    world = cluster(*names, mode=mode)
    cut_off(world, *cut)

    world.run(3 * world.timings.ttl_s)

    assert (world.primary(), world.lease().sync.members, world.said("revoked")) == ("db1", members, [])


def test_a_pause_keeps_the_primary():
    world = cluster()
    place(world.nodes["db1"].agent, "pause", pause=True)
    world.run_until(lambda: world.lease().paused)
    cut_off(world, "db2", "db3")

    world.run(3 * world.timings.ttl_s)

    assert (world.primary(), world.lease().sync.k, world.said("revoked")) == ("db1", 0, [])


def test_it_commits_alone_once_dead_standbys_have_had_their_time():
    world = cluster()
    world.power_off("db2")
    world.power_off("db3")

    waited_s = world.run_until(lambda: not world.lease().sync.k)

    assert 1.5 * world.timings.ttl_s < waited_s < 2.5 * world.timings.ttl_s


@pytest.mark.parametrize("asked", ["db1", "db3"])
def test_an_operator_revokes_the_lease_through_any_node(asked):
    world = cluster()

    answer = give(world.nodes[asked].agent, "revoke")
    world.run_until(lambda: has_successor(world), world.timings.ttl_s)

    assert (answer["ok"], answer["source"], answer["risk"]) == (True, "db1", "")
    assert world.postgres(world.primary()).disk.end >= world.acknowledged["db1"]
    assert overlapping_gates(world) == []


@pytest.mark.parametrize(("mode", "down"), [("async", ""), ("quorum", "db3")])
def test_a_revocation_that_may_lose_commits_needs_consent(mode, down):
    world = cluster(mode=mode)
    if down:
        world.stop_agent(down)
        world.run(3)
    agent = world.nodes["db2"].agent

    refusal = give(agent, "revoke", to="db2")
    assert (refusal["error"], world.lease().revoked_by) == (LossNotAccepted.__name__, "")

    assert give(agent, "revoke", to="db2", accept_loss=True)["ok"]
    assert world.lease().revoked_by == "db2"


def test_a_changed_sync_set_refuses_a_revocation_without_blaming_dynamodb():
    world = cluster()
    item = world.lease()
    changed = item.but(sync=replace(item.sync, version=item.sync.version + 1), token="later")
    world.store.write(changed, only_if=Version(item.epoch, item.token))

    refusal = give(world.nodes["db2"].agent, "revoke")

    assert refusal["error"] != StoreUnreachable.__name__
    assert world.lease().revoked_by == ""


def test_the_old_primary_returns_if_no_standby_takes_over():
    world = cluster()
    assert give(world.nodes["db2"].agent, "revoke")["ok"]
    world.power_off("db2")
    world.power_off("db3")
    epoch = world.lease().epoch

    world.run_until(
        lambda: world.lease().epoch > epoch and world.acknowledges("db1"), 3 * world.timings.ttl_s
    )
