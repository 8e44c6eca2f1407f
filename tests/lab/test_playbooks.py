"""The playbooks that change a running cluster, and the two that end it; in this order, last of all.

Each leaves what the next begins with. Removal and teardown end the cluster that the other scenarios share,
so conftest puts this module behind them.
"""

from __future__ import annotations

import json
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from rehearsal.cluster import Cluster
from rehearsal.errors import BuildFailed
from rehearsal.history import longest_gap
from rehearsal.steps import TestRun
from rehearsal.waiting import wait_for
from tests.support.releases import CHANGED_VERSION, another_release

from .conftest import SETTINGS, SPEC
from .fences import instance
from .judgement import assert_all_there, assert_one_writer, reads_from

pytestmark = pytest.mark.lab

DECLARED = {
    "postgresql_roles": [
        {"name": "app", "password_file": "app"},
        {"name": "readers"},
        {"name": "billing", "password_file": "billing", "attributes": "CREATEDB", "member_of": ["readers"]},
    ],
    "postgresql_databases": [{"name": "app", "owner": "app"}, {"name": "billing", "owner": "billing"}],
    "postgresql_extensions": [{"name": "pg_trgm", "database": "billing"}],
    "postgresql_hba_entries": [{"database": "billing", "user": "billing", "address": "10.99.0.0/16"}],
    "postgresql_settings": {**SETTINGS, "work_mem": "8MB"},
}
SOUGHT = """
select (select rolcreatedb and rolcanlogin from pg_roles where rolname = 'billing'),
 (select not rolcanlogin from pg_roles where rolname = 'readers'),
 pg_has_role('billing', 'readers', 'member'),
 (select pg_get_userbyid(datdba) = 'billing' from pg_database where datname = 'billing'),
 current_setting('work_mem') = '8MB',
 (select count(*) = 1 from pg_hba_file_rules where database = '{billing}' and address = '10.99.0.0')
"""
EXTENSIONS = "select count(*) from pg_extension where extname = 'pg_trgm'"
STATES_S = 120
BACKUP_S = 900  # one that rests for its clients takes up to 12 times as long
# A backup of it takes a while.
MUCH = (
    "create table much as select md5(n::text) || md5((-n)::text) as text from generate_series(1, 3000000) n"
)


def test_what_the_inventory_declares_is_made_and_a_check_finds_nothing_to_change(
    cluster: Cluster, tmp_path: Path
) -> None:
    words = ("-e", json.dumps(DECLARED))

    totals = cluster.play("site.yml", SPEC, print, tmp_path / "declared.log", *words)

    assert totals["changed"] > 0
    for node in cluster.nodes():
        # A standby replays after the commit: that waits for a flush at most.
        made = partial(answers, cluster, node, SOUGHT, "t|t|t|t|t|t")
        wait_for(f"what is declared on {node}", made, STATES_S)
        made = partial(answers, cluster, node, EXTENSIONS, "1", "billing")
        wait_for(f"the extension on {node}", made, STATES_S)
    checked = cluster.play("site.yml", SPEC, print, tmp_path / "check.log", *words, "--check")
    assert checked["changed"] == checked["failed"] == 0, (tmp_path / "check.log").read_text()[-4000:]


def test_an_upgrade_of_the_agents_is_no_failover_and_loses_nothing(run: TestRun, tmp_path: Path) -> None:
    cluster, before = run.cluster, run.cluster.wait_until_whole(SPEC.nodes)
    source = another_release(tmp_path / "source")
    began = time.time()

    log = tmp_path / "upgrade.log"
    cluster.play("upgrade_agent.yml", SPEC, print, log, "-e", f"failover_agent_source={source}")

    ended = time.time()
    after = cluster.wait_until_whole(SPEC.nodes)
    assert (after["holder"], after["epoch"]) == (before["holder"], before["epoch"])
    assert all(member["version"].startswith(CHANGED_VERSION) for member in after["members"]), after
    assert restarted_in_order(log.read_text())[-1] == before["holder"], "the holder is the last"
    wait_for("a write after the upgrade", lambda: run.recorder.acked_since(ended), timeout_s=30)
    gap = longest_gap(list(run.recorder.acks()), "writer", began, ended)
    print(f"longest gap between writes: {gap.seconds if gap else None} s")
    assert_one_writer(run.recorder)
    assert_all_there(run.recorder)


def test_another_instance_type_costs_a_switchover_and_loses_nothing(run: TestRun, tmp_path: Path) -> None:
    cluster, before = run.cluster, run.cluster.wait_until_whole(SPEC.nodes)
    types = {"db": "m7i.large", "app": "t3.small", "nat": "t3.nano"}
    began = time.time()

    wish = ("-e", json.dumps({"primacy_instance_types": types}))
    cluster.play("change_instance_type.yml", SPEC, print, tmp_path / "types.log", *wish)

    ended = time.time()
    after = cluster.wait_until_whole(SPEC.nodes)
    assert {instance(cluster.lab, node)["InstanceType"] for node in cluster.nodes()} == {types["db"]}
    assert after["epoch"] == before["epoch"] + 1, "one switchover"
    wait_for("a write after the change", lambda: run.recorder.acked_since(ended), timeout_s=30)
    gap = longest_gap(list(run.recorder.acks()), "writer", began, ended)
    print(f"longest gap between writes: {gap.seconds if gap else None} s")
    assert_one_writer(run.recorder)
    assert_all_there(run.recorder)


def test_backups_are_switched_on_and_go_where_the_primary_goes(run: TestRun, tmp_path: Path) -> None:
    cluster, before = run.cluster, run.cluster.wait_until_whole(SPEC.nodes)

    cluster.play("backup.yml", SPEC, print, tmp_path / "backup.log", "-e", "primacy_backup=true")

    assert cluster.wait_until_whole(SPEC.nodes)["epoch"] == before["epoch"] + 1, "one switchover"
    old = cluster.primary()
    cluster.lab.execute(old, "systemctl", "start", "failover-backup", timeout_s=BACKUP_S)
    assert backups(cluster, old, "status")["last_backup"]["kind"] == "full"

    cluster.as_superuser(old, "psql", "-h", "/run/postgresql", "-c", MUCH, timeout_s=BACKUP_S)
    new = cluster.heir()
    with ThreadPoolExecutor(1) as elsewhere:
        made = elsewhere.submit(backups, cluster, old, "create", "too-late")
        runs = ("pgrep", "-f", "pgbackrest.* backup$")
        wait_for("a backup that runs", lambda: cluster.lab.execute(old, *runs, check=False), BACKUP_S)
        cluster.switch_over(new)
        assert made.result()["error"] == "BackupElsewhere"
    assert cluster.lab.execute(old, *runs, check=False) == "", "nothing of it is left"

    cluster.wait_until_whole(SPEC.nodes)
    assert backups(cluster, new, "create", "--hurry")["label"], (
        "a full one, where the other's rest is in the way"
    )
    assert backups(cluster, new, "create", "--hurry")["kind"] == "incremental"
    told = backups(cluster, old, "status")
    assert told["gaps"] == []
    assert told["last_backup"]["timeline"] > before["members"][0]["timeline"]
    assert "too-late" not in [kept["name"] for kept in backups(cluster, old, "list")["snapshots"]]
    assert_one_writer(run.recorder)
    assert_all_there(run.recorder)


def backups(cluster: Cluster, node: str, *words: str) -> dict[str, Any]:
    """What `failoverctl backup` tells programs there, also where it refuses."""
    command = ("failoverctl", "backup", *words, "--json")
    found: dict[str, Any] = json.loads(cluster.lab.execute(node, *command, check=False, timeout_s=BACKUP_S))
    return found


def restarted_in_order(log: str) -> list[str]:
    parts = log.split("TASK [failover_agent : Start the agent anew]")[1:]
    return [part.split("changed: [", 1)[1].split("]", 1)[0] for part in parts]


def test_a_removal_leaves_one_writer_that_outlives_a_reboot_and_runs_once(
    run: TestRun, tmp_path: Path
) -> None:
    cluster = run.cluster
    primary = cluster.primary()
    standbys = [node for node in cluster.nodes() if node != primary]
    confirmed = ("-e", "remove_confirm=primacy", "-e", "primacy_backup=true")
    alone = ("-e", json.dumps({"remove_hosts": [primary]}))
    for refused in ((), (*confirmed, *alone)):
        with pytest.raises(BuildFailed):
            cluster.play("remove.yml", SPEC, print, tmp_path / "refused.log", *refused)
    assert cluster.primary() == primary

    cluster.play("remove.yml", SPEC, print, tmp_path / "remove.log", *confirmed)

    ended = time.time()
    wait_for("a write after the removal", lambda: run.recorder.acked_since(ended), timeout_s=30)
    assert {ack.node for ack in run.recorder.acks() if ack.sent > ended} == {primary}
    assert reads_from(cluster) == primary, "the readers' address is kept, too"
    assert_one_writer(run.recorder)
    again = cluster.play("remove.yml", SPEC, print, tmp_path / "again.log", *confirmed)
    assert again["changed"] == 0
    assert_archives_and_backs_up(cluster, primary)

    for verb in ("crash", "start"):
        for host in (primary, *standbys):
            cluster.lab.fault(verb, host)
    recovers = "select pg_is_in_recovery()"
    wait_for("the primary after its reboot", lambda: cluster.ask(primary, recovers) == "f", STATES_S)
    streams = "select count(*) from pg_stat_wal_receiver where status = 'streaming'"
    for standby in standbys:
        wait_for(f"{standby} after its reboot", partial(answers, cluster, standby, streams, "1"), STATES_S)
        assert cluster.ask(standby, recovers) == "t"


def assert_archives_and_backs_up(cluster: Cluster, primary: str) -> None:
    """Without an agent: a backup is made, and WAL arrives."""
    began = time.time()
    cluster.lab.execute(primary, "systemctl", "start", "primacy-backup", timeout_s=BACKUP_S)
    told = json.loads(cluster.as_superuser(primary, "pgbackrest", "--output=json", "info"))
    assert told[0]["backup"][-1]["timestamp"]["stop"] >= int(began)
    switched = cluster.ask(primary, "select pg_walfile_name(pg_switch_wal())")
    last = "select last_archived_wal from pg_stat_archiver"
    wait_for("the last WAL in the archive", lambda: cluster.ask(primary, last) >= switched, STATES_S)
    assert cluster.ask(primary, "show archive_command").startswith("timeout"), "no agent is asked"


def answers(cluster: Cluster, node: str, statement: str, wanted: str, database: str = "postgres") -> bool:
    return cluster.ask(node, statement, database) == wanted


def test_a_teardown_asks_first_and_leaves_nothing_but_the_data_volumes(
    cluster: Cluster, tmp_path: Path
) -> None:
    nodes = set(cluster.nodes())
    with pytest.raises(BuildFailed):
        cluster.play("teardown.yml", SPEC, print, tmp_path / "refused.log")
    assert set(cluster.nodes()) == nodes

    cluster.play("teardown.yml", SPEC, print, tmp_path / "teardown.log", "-e", "teardown_confirm=primacy")
    again = cluster.play(
        "teardown.yml", SPEC, print, tmp_path / "again.log", "-e", "teardown_confirm=primacy"
    )

    assert again["changed"] == 0
    assert [host for host in cluster.lab.hosts() if host["state"] == "running"] == []
    assert "vol-" in (tmp_path / "again.log").read_text(), "the volumes that stay are named"
