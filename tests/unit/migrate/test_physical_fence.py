"""The source of a physical migration: when it counts as fenced, and which term it is given (X10)."""

from dataclasses import replace
from itertools import product

import pytest

from failover_agent.core.model import Fork, LeaseItem, Pairing, Server, ServerState, Unknown
from failover_agent.core.regions import source, terms
from failover_agent.core.regions.source import NOWHERE, Handover, SourceServer
from primacy.node.migrate.physical import fence

pytestmark = pytest.mark.guard

END = Fork(3, 500)
NAMES = {("a", 5432): "a", ("b", 5432): "b", ("c", 5432): "c"}


def standby(name, *upstreams, end=END, **more):
    server = Server(ServerState.STANDBY, "1", end.timeline, end.lsn)
    fields = {"follows_us": not upstreams, "has_read_its_wal": True, "application_name": name} | more
    return SourceServer(name, server, upstreams=tuple((host, 5432) for host in upstreams), **fields)


def primary(name, timeline=END.timeline):
    return SourceServer(name, Server(ServerState.PRIMARY, "1", timeline, END.lsn))


FENCED = {"a": standby("a"), "b": standby("b", "a"), "c": standby("c", "a", "b")}


@pytest.mark.parametrize(
    "changed",
    [
        {"c": Unknown("stopped")},
        {"c": primary("c")},
        {"a": standby("a", follows_us=False)},  # a primary that Patroni has restarted for a failover
        {"a": standby("a", "b")},  # a circle
        {"c": standby("c", "a", "unlisted")},
        {"b": standby("b", "a", has_read_its_wal=False)},
        {"b": standby("b", "a", end=Fork(2, 500))},
        {"c": standby("c", "a", promoter="recovery_target_time")},
        {"a": standby("a", application_name="DB2")},
    ],
)
def test_one_server_that_might_write_or_have_more_is_enough_to_keep_the_switch_waiting(changed):
    assert fence.why_not_fenced(FENCED, NAMES, ["db1", "db2"]) == ""
    assert fence.why_not_fenced(FENCED | changed, NAMES, ["db1", "db2"]) != ""


def test_the_end_is_that_of_the_server_with_the_most_wal():
    assert fence.end_of(FENCED | {"b": standby("b", "a", end=Fork(3, 501))}) == Fork(3, 501)


@pytest.mark.parametrize(
    "second",
    [standby("db2", end=Fork(3, 499)), standby("db2", end=Fork(2, 600)), Unknown("down"), primary("db2")],
)
def test_two_nodes_must_have_all_the_wal_unless_there_is_only_one(second):
    nodes = {"db1": standby("db1"), "db2": second}

    assert fence.why_too_few_copies(nodes, END) != ""
    assert fence.why_too_few_copies(nodes | {"db3": standby("db3")}, END) == ""
    assert fence.why_too_few_copies({"db1": standby("db1")}, END) == ""


def theirs(cluster, own, handover, servers):
    item = LeaseItem(cluster, "1", None, 1, "token", 10.0, 3, 500, pairing=own) if own else None
    return source.answer(cluster, "1", item, handover, servers).lease.pairing


@pytest.mark.parametrize("cluster", ["primacy", "web"])  # before and after "source", so of either parity
def test_only_a_recorded_handover_of_the_next_term_lets_this_cluster_begin_it(cluster):
    first = theirs(cluster, None, None, []).term
    following = Pairing("source", first, "standby")
    handed = Handover("handed", first + 1, "token", END)
    assert first % 2 != terms.parity_of(cluster, "source")

    assert theirs(cluster, following, handed, []) == Pairing(cluster, first + 1, "standby", handed_at=END)
    assert theirs(cluster, following, handed, [primary("a")]).handed_at == NOWHERE
    for other in (None, replace(handed, state="switching"), replace(handed, state="canceled")):
        assert theirs(cluster, following, other, list(FENCED.values())) == Pairing(cluster, first, "writer")
    after_back = replace(following, term=first + 2)
    assert theirs(cluster, after_back, handed, []) == Pairing(cluster, first + 2, "writer")


def test_nothing_that_the_source_does_takes_the_term_from_this_cluster():
    writing = Pairing("source", 3, "writer")
    handovers = (None, Handover("handed", 3, "token", END), Handover("canceled", 5, "token"))
    for handover, servers in product(handovers, ([], [primary("a", timeline=9)], list(FENCED.values()))):
        assert theirs("primacy", writing, handover, servers) == Pairing(
            "primacy", 3, "standby", handed_at=NOWHERE
        )


def test_of_two_primaries_the_one_with_the_later_timeline_is_followed():
    assert source.head([primary("revived", 3), primary("promoted", 4), standby("c")]).name == "promoted"
