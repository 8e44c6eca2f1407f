"""The course of a year: the build, the operations in a seed's order, each judged, and the end."""

from __future__ import annotations

import time
from dataclasses import replace
from functools import partial

from ec2_lab.model import REGIONS
from rehearsal import everything, replicas
from rehearsal.cluster import Cluster
from rehearsal.demos.demo import provide
from rehearsal.lab import Lab
from rehearsal.pair import ROUND_TRIP_S, Pair, name_of
from rehearsal.waiting import wait_for
from tests.lab.backups import back_up_what_is_due

from . import application, judge
from .end import the_end
from .operations import ALL_AWAY, Operation, order, stop_and_start
from .team import HEALTHY_S, Team


def live(lab_name: str, seed: int, pair: bool, until: float = float("inf")) -> Team | None:
    """Start or continue a year. Returns None if the time is up before its end; the lab then keeps running."""
    if not Lab(lab_name).is_up():
        provide(Cluster(Lab(lab_name)), everything.SPEC, fresh=False, verbose=False)
    team = Team(lab_name, seed, pair)
    assert (team.notes.seed, team.notes.pair) == (seed, pair), f"the lab {lab_name} has another year"
    operations = [Operation(first_week, ALL_AWAY), *order(seed, pair), Operation(stop_and_start)]
    for number, operation in enumerate(operations, start=1):
        team.operation = operation.name
        if f"{operation.name}: judge" in team.notes.done:
            continue
        if number > 1 and time.time() > until:
            return None
        team.say(f"operation {number} of {len(operations)}")
        team.once("begin", time.time)
        team.once("run", partial(operation.run, team))
        team.wait_until_healthy()
        team.once("judge", partial(_judge, team, operation))
    team.operation = "the_end"
    the_end(team)
    return team


def recover_from_freeze(team: Team) -> None:
    """Wait for the hosts, and discard the alerts about their power-off, which no operation has caused."""
    team.wait_until_healthy()
    wait_for("the alerts to end", lambda: not any(judge.stuck_alerts(team)), HEALTHY_S, 5)
    for cluster in team.clusters:
        list(judge.received(cluster))
    if team.notes.pair:
        Pair.in_lab(team.lab_name).fault("peering", "delay", str(ROUND_TRIP_S))


def _judge(team: Team, operation: Operation) -> None:
    for finding in judge.findings(team, operation.may_fire):
        team.say(f"FINDING {finding}")
        team.notes.findings.append(f"after {operation.name}: {finding}")


def first_week(team: Team) -> None:
    first = team.cluster_in(REGIONS[0])
    team.once("write the inventory", partial(_write_inventory, team, first))
    team.once("start the replica", lambda: sorted(replicas.set_count(first, 1)))
    team.once("make the tablespace's directories", partial(application.make_tablespace_directories, first))
    team.once("create the tables", partial(application.create_tables, first))
    team.once("release the replica", partial(first.order, first.primary(), "replicas", "--auto"))
    team.once("take the first backup", lambda: back_up_what_is_due(first))
    if team.notes.pair:
        _add_partner(team, first)
    for cluster in team.clusters:
        team.once(
            f"give the application of {name_of(cluster)} a role", partial(application.give_role, cluster)
        )
        team.once(f"start the application of {name_of(cluster)}", partial(application.install, cluster))
    team.once("install the subscriber", partial(application.install_subscriber, first))
    team.once("subscribe", partial(application.subscribe, first, "orders"))


def _write_inventory(team: Team, cluster: Cluster) -> None:
    """One process serves both inventories of a pair, so each names its own secrets directory."""
    everything.write_inventory(cluster.lab, everything.SPEC)
    secrets = "{{ inventory_dir | dirname }}/" + cluster.lab.secrets.name
    team.edit(team.cluster_in(cluster.lab.region), primacy_secrets_dir=secrets)


def _add_partner(team: Team, first: Cluster) -> None:
    lab = Lab(team.lab_name, REGIONS[1])
    team.once("prepare the second region", partial(everything.prepare_account, lab))
    team.once("write its inventory", partial(_write_inventory, team, Cluster(lab)))
    pair = Pair.in_lab(team.lab_name)
    for cluster in pair.both:
        paired = dict(pair.spec_of(cluster, replace(everything.SPEC, variables={})).variables)
        partner = {"cluster": name_of(pair.other(cluster)), "region": pair.other(cluster).lab.region}
        team.edit(cluster, **paired | {"primacy_partner": partner}, primacy_pooler="pgbouncer")
    team.edit(
        pair.second,
        primacy_vip_pool="172.16.53.3",
        primacy_sns_topic=everything.topic_arn(REGIONS[1]),
        primacy_backup_copy_region=REGIONS[0],
    )
    for turn, cluster in enumerate([*pair.both, *pair.both], start=1):
        team.play(cluster, "site.yml", step=f"site.yml {turn} of 4")
    pair.fault("peering", "delay", str(ROUND_TRIP_S))
