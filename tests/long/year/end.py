"""The end of a year: teardown, a new cluster from the final backup, and Primacy's removal from that."""

from __future__ import annotations

import json
import shutil
import time
from dataclasses import replace
from functools import partial
from pathlib import Path

from rehearsal import replicas
from rehearsal.aws import client
from rehearsal.cluster import Cluster
from rehearsal.pair import name_of
from rehearsal.waiting import wait_for

from . import application, judge
from .team import Team, sql

COPY = "copy"


def the_end(team: Team) -> None:
    """Tear everything down, and find every order in a new cluster that is restored from the final backup."""
    writer = team.writer

    def stop() -> list[int]:
        for cluster in team.clusters:
            application.on_host(cluster, "systemctl", "stop", "shop")
        return sorted(judge.promised(team))

    promised = team.once("stop the application", stop)
    if team.notes.pair:
        standby = team.clusters[0]
        partner = ("--partner", writer.inventory) if standby.lab.running("db") else ()  # none: resumed
        team.primacy(standby, "teardown", f"--confirm={name_of(standby)}", *partner)
    team.play(writer, "teardown.yml", teardown_confirm=name_of(writer))
    copy = Cluster(writer.lab, inventory=team.once("copy the inventory", partial(_inventory_of_copy, team)))
    team.play(copy, "restore.yml", restore_cluster=name_of(writer))

    def check() -> None:
        assert set(promised) <= set(map(int, sql(copy, "SELECT id FROM orders").split()))
        assert int(_query(copy, "app", "service=pool", "SELECT count(*) FROM orders"))

    team.once("find every order in the copy", check)
    if not team.notes.pair:
        _remove_primacy(team, copy)
    last = {"teardown_confirm": COPY, "teardown_final_snapshot": team.notes.pair}  # it needs an agent
    team.play(copy, "teardown.yml", "teardown.yml of the copy", **last)
    assert [host for cluster in team.clusters for host in cluster.lab.running("")] == []


def _remove_primacy(team: Team, copy: Cluster) -> None:
    """Turn off what needs the agents first. The former IAM role must then read on the replica."""
    roles = team.settings(copy)["postgresql_roles"]
    roles = [role | {"password_file": "orders"} if role["name"] == "orders" else role for role in roles]
    team.edit(copy, postgresql_roles=roles, postgresql_iam_logins=[], primacy_reader_balancer=False)
    team.play(copy, "site.yml")
    (replica,) = team.once("start the replica", lambda: sorted(replicas.set_count(copy, 1)))
    team.play(copy, "remove.yml", remove_confirm=COPY)

    def check() -> None:
        order = time.time_ns()
        _query(copy, "app", "service=pool", f"INSERT INTO orders VALUES ({order})")  # noqa: S608
        (address,) = (
            h["private_ip"] for h in copy.lab.hosts() if (h["name"], h["state"]) == (replica, "running")
        )
        way = f"host={address} dbname=app sslmode=require"
        found = partial(_query, copy, "orders", way, f"SELECT id FROM orders WHERE id = {order}")  # noqa: S608
        wait_for("the new order on the former replica", found, 120, every_s=2)
        assert _query(copy, "app", "service=writer", "SELECT count(*) FROM pg_replication_slots") == "0"
        assert [_query(copy, "app", "service=writer", one) for one in judge.through_s3(7)][-1] == "7"

    team.once("replicate without agents", check)


def _query(copy: Cluster, role: str, way: str, statement: str) -> str:
    stored = client(copy.lab, "secretsmanager").get_secret_value(SecretId=f"primacy/{COPY}/roles/{role}")
    login = json.loads(stored["SecretString"])
    address = f"{way} user={login['username']} password={login['password']}"
    return application.on_host(copy, "psql", address, "-XAtc", statement)


def _inventory_of_copy(team: Team) -> str:
    source = Path(team.writer.inventory)
    copy = replace(
        team.writer, inventory=str(shutil.copytree(source, source.with_name(COPY), dirs_exist_ok=True))
    )
    partner = team.settings(copy).get("primacy_partner", {})
    team.edit(
        copy,
        primacy_cluster=COPY,
        primacy_secrets_dir="{{ inventory_dir }}/.secrets",
        primacy_node_count=1,
        primacy_mode="async",
        primacy_partner=partner and partner | {"cluster": f"{COPY}-dr"},
        primacy_writer_dns={},
    )
    return copy.inventory
