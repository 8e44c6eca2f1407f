"""When a replacement has ended, and which size new volumes follow."""

import pytest

from primacy_base.common import shrinking
from primacy_base.common.ownership import tag_list
from primacy_base.hosts.service import part_of


def status(sync, **of_new):
    members = [
        {"name": "db1", "az": "a", "state": "running"},
        {"name": "db2", "az": "b", "state": "streaming"},
        {"name": "db3", "az": "c", "state": "streaming"},
        {"name": "db4", "az": "d", "state": "streaming"} | of_new,
    ]
    return {"holder": "db1", "members": members, "sync": None if sync is None else {"members": sync}}


@pytest.mark.parametrize(
    ("seen", "has_ended"),
    [
        (status(["db2"]), False),
        (status(["db2", "db4"]), True),
        (status(["db2", "db3"]), True),
        (status(["db2", "db3"], state="clone 42 %"), False),
        (status(["db2"], az="a"), True),
        (status([], az="a"), False),
        (status(["db2"], data={"nofailover": True}), True),
        (status(None), True),
    ],
)
def test_a_new_node_is_awaited_in_the_sync_set_only_if_that_has_a_place_for_it(seen, has_ended):
    assert bool(part_of(seen, "db4")) == has_ended


def test_a_new_standby_leader_is_not_called_the_primary():
    leader = {"name": "db1", "az": "a", "state": "streaming", "leader": True}
    seen = {"holder": "db1", "members": [leader], "partner": {"cluster": "shop", "state": "standby"}}

    assert "standby leader" in part_of(seen, "db1")


def test_copies_follow_a_shrinking_volume_again_once_it_has_grown():
    tags = tag_list({shrinking.TAG: shrinking.tag_value(500, 200)})

    assert shrinking.size_for_copies_gib({"Size": 500, "Tags": tags}) == 200
    assert shrinking.size_for_copies_gib({"Size": 550, "Tags": tags}) == 550
    assert shrinking.size_for_copies_gib({"Size": 500}) == 500
