"""The operations of a year, each as the manual describes it. Each continues after an interruption."""

from __future__ import annotations

import json
import random
import secrets
import subprocess
import time
from collections.abc import Callable, Collection
from dataclasses import dataclass
from functools import partial

from ec2_lab.image.recipe import PGDG, POSTGRES
from ec2_lab.model import REGIONS
from primacy_base.hosts.filesystem import GIB, MARKER
from rehearsal import replicas
from rehearsal.aws import client
from rehearsal.cluster import ROOT, Cluster
from rehearsal.pair import holder, name_of
from rehearsal.waiting import wait_for
from tests.lab.operator.command import PRIMACY, environment
from tests.lab.regions import switch_over_losing_slots
from tests.support.capabilities import GROWS_MOUNTED

from . import application
from .team import COMMAND_S, Team, ctl, sql

GROWN_GIB = 10
# A node may be away for minutes, and commits, archiving and readers notice.
NODE_AWAY = {"node-down", "agent-down", "monitor-down", "monitor-cannot-query", "standby-not-streaming"}
NODE_AWAY |= {"replay-lag", "receive-lag", "slot-stale", "partner-not-streaming", "partner-lag"}
ALL_AWAY = NODE_AWAY | {"no-primary", "failover-paused", "writer-unreachable", "partner-unreachable"}


@dataclass(frozen=True)
class Operation:
    run: Callable[[Team], object]
    may_fire: Collection[str] = ()  # any other alert is false
    after: str = ""

    @property
    def name(self) -> str:
        return self.run.__name__


def order(seed: int, pair: bool) -> list[Operation]:
    left = [one for one in OPERATIONS if pair or one.run is not region_switchover]
    chooser, chosen = random.Random(seed), list[Operation]()  # noqa: S311
    while left:
        ready = [one for one in left if one.after not in {other.name for other in left}]
        chosen.append(chooser.choice(ready))
        left.remove(chosen[-1])
    return chosen


def _retire(team: Team, login: dict[str, str]) -> None:
    team.notes.retired.append({field: login[field] for field in ("username", "password", "dbname")})


def _discard_since(team: Team, since: float) -> None:
    team.once("accept the loss", lambda: team.notes.discarded.append([since, time.time()]))


def _subscribe_again(team: Team) -> None:
    team.wait_until_healthy()
    slot = f"orders_{len(team.notes.done)}"
    first, now = team.cluster_in(REGIONS[0]), time.time_ns()
    wait_for(
        "the DNS name to reach the writer", lambda: "direct" in application.ways_since(first, now), 180, 2
    )
    team.once("subscribe again", partial(application.subscribe, first, slot))


def _standby(team: Team) -> str:
    return str(team.once("choose a standby", team.writer.successor))


def _site(team: Team, *clusters: Cluster, **settings: object) -> None:
    for cluster in clusters:
        team.edit(cluster, **settings)
        team.play(cluster, "site.yml")


def _accepted(cluster: Cluster, *args: str, node: str) -> dict:
    result = ctl(cluster, *args, node=node)
    assert "error" not in result, result
    return result


def _secrets_agree(team: Team) -> bool:
    return len({application.secret(cluster, "app")["password"] for cluster in team.clusters}) == 1


def password_rotation(team: Team) -> None:
    """Twice, as after a leak: the previous login works until the next rotation."""
    leaked = team.once("read the secret", lambda: application.secret(team.writer, "app"))
    for turn in ("first", "second"):
        team.primacy(team.writer, "rotate", "--yes", step=f"{turn} rotation")
        wait_for("the new login in every region's secret", partial(_secrets_agree, team), 180, every_s=5)
    team.once("retire the leaked login", lambda: _retire(team, leaked))


def _replace_password(team: Team) -> None:
    old = team.once("read billing's secret", lambda: application.secret(team.writer, "billing"))
    file = team.writer.lab.secrets / "passwords/billing"
    team.once("edit the password", lambda: file.write_text(secrets.token_urlsafe() + "\n"))
    _site(team, *reversed(team.clusters))
    team.once("retire the old password", lambda: _retire(team, old))


def password_change(team: Team) -> None:
    """A new password file for one role, and the end of the rotated role's original login."""
    for cluster in team.clusters:
        roles = team.settings(cluster)["postgresql_roles"]
        ended = [role | {"attributes": "NOLOGIN"} if role["name"] == "app" else role for role in roles]
        team.edit(cluster, postgresql_roles=ended)
    _replace_password(team)
    original = (team.writer.lab.secrets / "passwords/app").read_text().strip()
    login = {"username": "app", "password": original, "dbname": "app"}
    team.once("retire the original login", lambda: _retire(team, login))


def certificate_rotation(team: Team) -> None:
    for cluster in team.clusters:
        team.primacy(cluster, "rotate", "certificates", "--yes")


def _partner(team: Team) -> list[str]:
    return ["--partner", team.clusters[0].inventory] if team.notes.pair else []


def authority_rotation(team: Team) -> None:
    old = team.once("read the authority", lambda: application.secret(team.writer, "app")["ca"])
    team.primacy(team.writer, "rotate", "authority", "--yes", *_partner(team))
    assert all(old not in application.secret(cluster, "app")["ca"] for cluster in team.clusters)


def power_loss(team: Team) -> None:
    cluster = team.writer
    lost = team.once("find the primary", cluster.primary)
    team.once("cut its power", lambda: cluster.lab.fault("crash", lost))
    wait_for("another primary", lambda: cluster.primary() != lost, 300, every_s=2)
    team.once("restore its power", lambda: cluster.lab.fault("start", lost))


def switchover(team: Team) -> None:
    cluster, to = team.writer, _standby(team)
    if cluster.primary() != to:
        cluster.order(cluster.primary(), "switchover", "--to", to, "--yes", "--reason", "a test")
    wait_for(f"{to} to be the primary", lambda: cluster.primary() == to, 120, every_s=2)


def update(team: Team) -> None:
    team.once("publish updates", lambda: team.writer.lab.call("publish-updates", timeout_s=COMMAND_S))
    for cluster in team.clusters:
        team.play(cluster, "update.yml", update_pooler_wait_s=40)


def restore_in_place(team: Team) -> None:
    """Back to before a leak, whose passwords were replaced, and the damage that followed it."""
    cluster = team.writer
    target = float(team.once("note the time", lambda: sql(cluster, "SELECT extract(epoch FROM now())")))
    password_rotation(team)
    _replace_password(team)
    team.once("do the damage", lambda: sql(cluster, "DROP TABLE imported"))
    to = time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(target))
    team.once("restore", lambda: _accepted(cluster, "restore", "--to", to, "--yes", node=holder(cluster)))
    _discard_since(team, target - 10)  # an order's ID is the start of its transaction
    _subscribe_again(team)


def reinit(team: Team) -> None:
    cluster, node = team.writer, _standby(team)
    team.once("reinit", lambda: _accepted(cluster, "reinit", node, "--yes", node=cluster.primary()))


def volume_growth(team: Team) -> None:
    for cluster in team.clusters:
        team.edit(cluster, primacy_data_volume_gib=GROWN_GIB)
        if GROWS_MOUNTED:
            team.play(cluster, "site.yml")
        else:
            _grow_at_boot(team, cluster)
        assert all(_has_grown(cluster, node) for node in cluster.nodes())


def _has_grown(cluster: Cluster, node: str) -> bool:
    size = cluster.lab.execute(node, "findmnt", "-bno", "SIZE", "/srv/postgresql", check=False).strip()
    return size.isdigit() and int(size) > 0.95 * GROWN_GIB * GIB


def _grow_at_boot(team: Team, cluster: Cluster) -> None:
    """Follow the manual for a kernel that cannot grow a mounted file system."""

    def refused() -> None:
        try:
            team.play(cluster, "site.yml")
        except AssertionError as error:
            if "FilesystemNotGrown" not in str(error):
                raise

    def reboot(node: str) -> None:
        wait_for("the marker", partial(cluster.lab.execute, node, "find", str(MARKER), check=False), 180, 2)
        if node == holder(cluster):
            cluster.order(node, "switchover", "--yes", "--reason", "a reboot")
        client(cluster.lab).reboot_instances(InstanceIds=[cluster.lab.instance_id(node)])
        wait_for(f"the file system of {node} to grow", partial(_has_grown, cluster, node), 600, every_s=2)
        team.wait_until_healthy()

    team.once(f"modify the volumes of {name_of(cluster)}", refused)
    first = holder(cluster)
    for node in sorted([*cluster.nodes(), *cluster.lab.running("read")], key=lambda node: node == first):
        team.once(f"reboot {node} of {name_of(cluster)}", partial(reboot, node))
    team.play(cluster, "site.yml")


def replica(team: Team) -> None:
    cluster = team.writer
    (name,) = team.once("start the replica", lambda: sorted(replicas.set_count(cluster, 1)))

    def read() -> None:
        newest = max(application.commits(cluster))
        found = f"SELECT 1 FROM orders WHERE id = {newest}"  # noqa: S608
        wait_for("the newest order on the replica", lambda: sql(cluster, found, node=name), 120, every_s=2)
        assert ctl(cluster, "verify", "--node", name, node=cluster.primary())["result"] == "equal"

    team.once("read from it", read)
    team.once("leave it to the autoscaler", lambda: cluster.order(cluster.primary(), "replicas", "--auto"))
    replicas.wait_until_running(cluster, 0)


def resize(team: Team) -> None:
    cluster = team.writer
    team.edit(cluster, primacy_instance_types={"db": "m7i.large", "app": "t3.small", "nat": "t3.nano"})
    team.play(cluster, "change_instance_type.yml")
    found = client(cluster.lab).describe_instances(
        InstanceIds=[*map(cluster.lab.instance_id, cluster.nodes())]
    )
    assert {i["InstanceType"] for r in found["Reservations"] for i in r["Instances"]} == {"m7i.large"}


def _with_a_fourth_node(team: Team) -> Cluster:
    return team.cluster_in(team.notes.done.setdefault("the region of db4", team.notes.writer))


def add_node(team: Team) -> None:
    cluster = _with_a_fourth_node(team)
    _site(team, cluster, primacy_node_count=4)
    _site(team, *(other for other in team.clusters if other != cluster))


def remove_node(team: Team) -> None:
    cluster = _with_a_fourth_node(team)
    team.edit(cluster, primacy_node_count=3)
    team.play(cluster, "shrink.yml", shrink_confirm="db4")
    _site(team, *(other for other in team.clusters if other != cluster))
    assert sorted(cluster.nodes()) == ["db1", "db2", "db3"]


def _upgrade(team: Team, version: int, *extra: str) -> None:
    for cluster in team.clusters:
        team.edit(cluster, postgresql_version=version)
    options = [arg for one in extra for arg in ("-e", one)]
    team.primacy(
        team.writer, "upgrade", "--yes", *_partner(team), *options, step=f"primacy upgrade {version}"
    )

    def check() -> None:
        assert int(sql(team.writer, "SHOW server_version_num")) // 10000 == version

    team.once(f"find version {version}", check)


def upgrade_and_going_back(team: Team) -> None:
    held, began = _standby(team), team.once("note the time", time.time)
    _upgrade(team, max(PGDG), f"upgrade_hold_back={held}")
    _upgrade(team, POSTGRES, f"upgrade_go_back={name_of(team.writer)}")

    def stopped_at() -> float:
        """The playbook's checks take minutes, whose commits must survive."""
        changes = ctl(team.writer, "history")["changes"]
        return min(c["at"] - (c["without_primary_s"] or 0) for c in changes if c["at"] > began) - 10

    _discard_since(team, team.once("read when the old version stopped", stopped_at))
    _subscribe_again(team)


def major_upgrade(team: Team) -> None:
    _upgrade(team, max(PGDG))


def stop_and_start(team: Team) -> None:
    team.primacy(team.writer, "stop", "--yes", *_partner(team))
    assert team.once("look", lambda: [host for one in team.clusters for host in one.lab.running("")]) == []
    team.primacy(team.writer, "start", *_partner(team), step="primacy start")


def restore_test(team: Team) -> None:
    team.play(team.writer, "prove_backup.yml")


def extract(team: Team) -> None:
    cluster = team.writer
    archive = team.log_of(team.once("name the archive", lambda: f"coupons {time.time_ns()}")).with_suffix(
        ".dump"
    )
    create = "CREATE TABLE coupons AS SELECT generate_series(1, 1000) AS id"
    team.once("drop a table", lambda: sql(cluster, create, "DROP TABLE coupons"))
    listing = ("extract", "--list", "--json", "--since=10min", "--table=coupons")
    drop = team.once("find the drop", lambda: json.loads(_primacy(cluster, *listing))["drops"][-1]["id"])
    team.primacy(
        cluster, "extract", "--table=coupons", "--database=app", f"--before={drop}", f"--output={archive}"
    )
    restore = "runuser -u postgres -- pg_restore --single-transaction -d app"
    team.once("load it", lambda: _primacy(cluster, "ssh", "primary", restore, stdin=archive.read_bytes()))
    assert team.once("count its rows", lambda: sql(cluster, "SELECT count(*) FROM coupons")) == "1000"
    sql(cluster, "DROP TABLE IF EXISTS coupons")


def _primacy(cluster: Cluster, *args: str, stdin: bytes = b"") -> str:
    env = environment(cluster)
    return subprocess.check_output(
        [PRIMACY, *args], cwd=ROOT, env=env, input=stdin, timeout=COMMAND_S
    ).decode()


def replace(team: Team) -> None:
    cluster = team.writer
    node = team.once("find the primary", cluster.primary)
    old = team.once("note its instance", lambda: cluster.lab.instance_id(node))
    team.primacy(cluster, "replace", node, "--yes", *_partner(team))
    assert cluster.lab.instance_id(node) != old


def region_switchover(team: Team) -> None:
    to = team.cluster_in(team.once("choose the other region", lambda: team.clusters[0].lab.region))
    team.once("switch over", lambda: switch_over_losing_slots(to))
    team.notes.writer = to.lab.region
    _subscribe_again(team)  # no logical slot reaches the standby cluster


OPERATIONS = (
    Operation(password_rotation),
    Operation(password_change),
    Operation(certificate_rotation),
    Operation(authority_rotation),
    Operation(power_loss, NODE_AWAY),
    Operation(switchover),
    Operation(update, NODE_AWAY | {"nat-instance-dead"}),
    Operation(restore_in_place, ALL_AWAY),
    Operation(reinit, NODE_AWAY),
    Operation(volume_growth, () if GROWS_MOUNTED else NODE_AWAY | {"storage-cannot-grow"}),
    Operation(replica),
    Operation(resize, NODE_AWAY),
    Operation(add_node, NODE_AWAY),
    Operation(remove_node, after="add_node"),
    Operation(upgrade_and_going_back, ALL_AWAY),
    Operation(major_upgrade, ALL_AWAY, after="upgrade_and_going_back"),
    Operation(restore_test),
    Operation(extract),
    Operation(replace, NODE_AWAY),
    Operation(region_switchover),
)
