"""Which hosts vote under Pacemaker, and when one of them must stay."""

from types import SimpleNamespace

import pytest

from primacy.cli.cluster.connection import Result
from primacy.cli.commands.maintain import losses
from primacy.cli.console.errors import Failure, Unreachable
from primacy.cli.hosts import survey
from primacy.cli.hosts.replacement import refusals
from primacy.controller import aws, read_cluster
from primacy.node.maintenance import Record
from primacy_base.common.ownership import ROLE, tag_list

SETTINGS = {
    "primacy_ha_stack": "pacemaker",
    "primacy_azs": ["a", "b", "c"],
    "primacy_app_host": False,
    "primacy_egress": "nat-gateway",
}
TWO = {"db1": "a", "db2": "b", "quorum1": "c"}
OWN = {"db1": "a", "db2": "b", "arbiter": "c"}
THREE = {"db1": "a", "db2": "b", "db3": "c"}


@pytest.fixture
def take(monkeypatch):
    """Survey hosts in these zones. `answers` has a host's exit status for its voter's unit, or an error."""

    def taken(zones, *, broken=(), answers={}, **settings):  # noqa: B006
        def run(host, argv):
            unit = "corosync" if host.group == "db" else "corosync-qnetd"
            answer = answers.get(host.name, 0) if argv == ["systemctl", "is-active", unit] else 0
            if isinstance(answer, Failure):
                raise answer
            return Result(host.name, answer, b"", "")

        def outcome(work, host):
            try:
                return work(host)
            except Failure as failure:
                return failure

        hosts = [SimpleNamespace(name=name, group="db" if name in THREE else "quorum") for name in zones]
        instances = [
            {
                "InstanceId": f"i-{host.name}",
                "Tags": tag_list({"Name": host.name, ROLE: host.group}),
                "State": {"Name": "running"},
                "Placement": {"AvailabilityZone": zones[host.name]},
            }
            for host in hosts
        ]
        states = {"db1": "running"} | dict.fromkeys(broken, "silent")
        members = [{"name": name, "state": states.get(name, "streaming")} for name in zones if name in THREE]
        status = {
            "epoch": 1,
            "holder": "db1",
            "mode": "quorum",
            "members": members,
            "fencing": {"fenced": []},
        }
        cluster = SimpleNamespace(hosts=hosts, run=run, close=list, reload=list)
        cluster.on_each = lambda some, work: [(host, outcome(work, host)) for host in some]
        monkeypatch.setattr(aws, "client", lambda *_: None)
        monkeypatch.setattr(read_cluster, "instances", lambda *_: instances)
        monkeypatch.setattr(survey, "status_on", lambda *_: status)
        count = 3 if "db3" in zones else 2
        return survey.take_survey(
            cluster, survey.Settings(SETTINGS | {"primacy_node_count": count} | settings)
        )

    return taken


def hint_of(check, *arguments):
    try:
        check(*arguments)
    except Failure as refusal:
        return refusal.hint
    return ""


@pytest.mark.parametrize(("zones", "other"), [(THREE, "db3"), (TWO, "quorum1"), (OWN, "arbiter")])
@pytest.mark.parametrize("answer", [3, Unreachable("host", "no answer")])
def test_a_host_that_answers_ssh_has_no_vote_without_corosync(take, zones, other, answer):
    assert hint_of(refusals.check_votes, take(zones, broken=["db2"]), "db2") == ""

    found = take(zones, broken=["db2"], answers={other: answer})

    assert other in hint_of(refusals.check_votes, found, "db2")
    assert hint_of(refusals.check_votes, found, other) == ""


def test_nobody_misses_quorum1_if_the_cluster_has_its_own_quorum_host(take):
    found = take(OWN)

    assert hint_of(refusals.check_leaving, found, "db2", "db") == ""
    assert list(losses.find(found, {}, Record(), ())) == []
    assert "arbiter" in hint_of(refusals.check_leaving, take(OWN, primacy_avoid_azs=["c"]), "db2", "db")


def test_a_terminated_quorum_host_is_missed(take):
    found = take({"db1": "a", "db2": "b"})

    assert "quorum1" in hint_of(refusals.check_leaving, found, "db2", "db")
    assert [loss.host for loss in losses.find(found, {}, Record(), ())] == ["quorum1"]


@pytest.mark.parametrize(
    ("zones", "settings", "is_refused"),
    [
        (TWO, {}, False),
        ({"db1": "a"}, {}, False),
        (TWO, {"primacy_avoid_azs": ["c"], "primacy_azs": ["a", "b", "c", "d"]}, False),
        (TWO, {"primacy_avoid_azs": ["c"]}, True),
        (TWO | {"db1": "c"}, {"primacy_avoid_azs": ["a"]}, True),
        ({"db1": "a", "quorum1": "c"}, {"primacy_avoid_azs": ["c"]}, True),
    ],
)
def test_the_quorum_host_stays_if_no_zone_is_left_for_a_new_one(take, zones, settings, is_refused):
    found = take(zones, **settings)

    assert bool(hint_of(refusals.check_zone, found, "quorum1", "quorum", "")) == is_refused
