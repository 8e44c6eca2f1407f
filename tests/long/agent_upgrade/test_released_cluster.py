"""A cluster that a released version built goes on under this one, node by node, while clients write.

That release runs as its users have it: a checkout with its own Python, playbooks, and lab.
"""

from __future__ import annotations

import json
import os
import subprocess
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from pathlib import Path

import pytest

from ec2_lab.daemon import Process
from ec2_lab.hosts.cgroups import scheduling_group
from ec2_lab.image import mirror, recipe
from ec2_lab.image.builder import WHEEL_FOLDER
from ec2_lab.model import LabPaths
from rehearsal.clients.recorder import Recorder
from rehearsal.cluster import Cluster, ClusterSpec
from rehearsal.lab import Lab
from rehearsal.release import foreign_environment, unpack
from rehearsal.scenarios.disturbances import DisturbanceResult, watch
from rehearsal.scenarios.steps import TestRun, switchover
from rehearsal.waiting import wait_for
from tests.lab.judgement import assert_all_there, assert_kept, assert_one_writer, assert_safe
from tests.lab.labs import LAB, evidence, removed_afterwards

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]

AGENTS_NICE = -10
RELEASES = ("a42a8e5", "24e36fc")
SPEC = ClusterSpec(nodes=3, mode="quorum", variables={"pgpool_split_roles": ["all"]})


class Checkout:
    """Of the release, with what it installs for itself."""

    def __init__(self, place: Path, release: str, lab: Lab) -> None:
        self.place = place
        self.lab = lab
        unpack(release, place)

    def run(self, *words: str) -> None:
        """`./run …`, as a person types it there."""
        # A released lab does not put its hosts first: beside a playbook, a restarting agent loses its lease.
        group = scheduling_group() if words[0] == "cluster" else None
        joined = ("sh", "-c", 'echo $$ > "$0" && exec "$@"', f"{group}/cgroup.procs") if group else ()
        subprocess.run(
            [*joined, "./run", *words],
            cwd=self.place,
            env=foreign_environment() | {"EC2_LAB": self.lab.name},
            check=True,
        )


def put_the_api_first(lab: Lab) -> None:
    """One process is both DynamoDB and EC2. Short of CPU, it delays renewals behind a playbook's calls."""
    daemon = Process.running(LabPaths(lab.name))
    assert daemon, "the lab is up"
    for thread in Path(f"/proc/{daemon.pid}/task").iterdir():
        with suppress(ProcessLookupError):
            os.setpriority(os.PRIO_PROCESS, int(thread.name), AGENTS_NICE)
    with suppress(FileNotFoundError):  # outside a CPU cgroup, the kernel shares time by session
        Path(f"/proc/{daemon.pid}/autogroup").write_text(str(AGENTS_NICE))


@pytest.fixture(params=RELEASES)
def released(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Checkout]:
    with removed_afterwards(f"{LAB}-{request.param}") as lab:
        made = Checkout(tmp_path_factory.mktemp("released"), request.param, lab)
        made.run("cluster", "--nodes", str(SPEC.nodes), "--mode", SPEC.mode)
        put_the_api_first(lab)
        yield made


def test_a_released_cluster_is_upgraded_node_by_node_and_may_go_back(
    released: Checkout, tmp_path: Path
) -> None:
    cluster = Cluster(released.lab)
    began = cluster.wait_until_healthy(SPEC.nodes)
    old, first = began["members"][0]["version"], cluster.successor()

    add_wheels(cluster, tmp_path / "wheels")

    def play(playbook: str, *words: str) -> Callable[[str], None]:
        log = tmp_path / f"{playbook}.log"
        return lambda _primary: print(cluster.play(playbook, SPEC, print, log, *words))

    with Recorder(cluster.lab, cluster.app, cluster.nodes()) as recorder:
        run = TestRun(cluster, recorder, SPEC.nodes, print, SPEC.profile, SPEC.mode)

        def undisturbed(name: str, act: Callable[[str], None]) -> None:
            seen = watch(run, name, act)
            print(seen)
            assert_kept(seen)
            if not is_calm(seen):
                pytest.fail(f"{seen}\n{evidence(cluster.lab)}")

        undisturbed("narrower rights", play("provision.yml"))
        undisturbed("one node upgraded", play("upgrade_agent.yml", "--limit", f"localhost,{first}"))
        new = versions(cluster)[first]
        assert [new != old, *sorted(versions(cluster).values())].count(old) == SPEC.nodes - 1

        people_order_from_both_kinds(run, first)

        undisturbed("back to the release", lambda _primary: released.run("play", "upgrade_agent.yml"))
        assert set(versions(cluster).values()) == {old}

        undisturbed("all upgraded", play("upgrade_agent.yml"))
        assert set(versions(cluster).values()) == {new}
        assert not cluster.wait_until_healthy(SPEC.nodes)["paused"], "the pause for the last restart"
        undisturbed("the rest of the changelog's steps", play("hosts.yml"))

        assert_safe(switchover(run, cluster.successor()))
        assert_one_writer(recorder)
        assert_all_there(recorder)


def add_wheels(cluster: Cluster, place: Path) -> None:
    """The hosts of a released lab have no package index, and only the wheels of their release."""
    mirror.download_wheels(place, recipe.RELEASES[recipe.DEBIAN].python)
    for node in cluster.nodes():
        there = cluster.lab.execute(node, "ls", f"/{WHEEL_FOLDER}").split()
        for wheel in (wheel for wheel in place.iterdir() if wheel.name not in there):
            write = ("exec", node, "--", "dd", "status=none", f"of=/{WHEEL_FOLDER}/{wheel.name}")
            subprocess.run(cluster.lab.command(*write), input=wheel.read_bytes(), check=True)


def people_order_from_both_kinds(run: TestRun, upgraded: str) -> None:
    """A pause, its end, and a switchover, typed on a node of either release."""
    cluster = run.cluster
    for orders_from in (upgraded, next(node for node in cluster.nodes() if node != upgraded)):
        for words, paused in ((("pause",), True), (("resume",), False)):
            cluster.order(orders_from, *words)
            for node in cluster.nodes():
                wait_for(f"{node} to hear of it", partial(says_paused, cluster, node, paused), 30)
        before = cluster.wait_until_healthy(SPEC.nodes)["holder"]
        target = upgraded if before != upgraded else cluster.successor()
        answer = cluster.lab.execute(
            orders_from, "failoverctl", "switchover", "--to", target, "--yes", "--json", timeout_s=120
        )
        print(json.loads(answer))
        assert cluster.wait_until_healthy(SPEC.nodes)["holder"] == target


def is_calm(seen: DisturbanceResult) -> bool:
    return seen.failovers == 0 and seen.good


def versions(cluster: Cluster) -> dict[str, str]:
    members = cluster.wait_until_healthy(SPEC.nodes)["members"]
    return {member["name"]: member["version"] for member in members}


def says_paused(cluster: Cluster, node: str, paused: bool) -> bool:
    status = cluster.status_of(node)
    return status is not None and bool(status["paused"]) is paused
