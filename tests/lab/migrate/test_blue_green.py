"""One cluster moves from PostgreSQL 17 to a new generation with 18, under load and faults, in this order."""

from __future__ import annotations

import json
import os
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from rehearsal import replicas
from rehearsal.aws import client
from rehearsal.blue_green import NEW, OLD, BlueGreen, Turn, answer_of, turn_since
from rehearsal.clients.program import Program
from rehearsal.clients.recorder import Recorder
from rehearsal.cluster import Cluster
from rehearsal.dead_ends import failure_of
from rehearsal.errors import BuildFailed
from rehearsal.scenarios.steps import give_power_back
from rehearsal.waiting import wait_for
from tests.lab import clusters
from tests.lab.labs import CONNECT_S, WHOLE, WRITE_EVERY_S, copy_of
from tests.lab.operator.command import primacy
from tests.lab.pooling import patient_clients
from tests.lab.secrets.test_password_rotation import secret
from tests.support import findings
from tests.support.unsafe import Unsafe

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]

SPEC = clusters.BLUE_GREEN
ROUNDS = int(os.environ.get("SWITCHES", "10"))
BLUE, GREEN = 1, 2
# A switch copies the unlogged table while the clients are stopped, so a lock on it prolongs that moment.
TABLES = """
create table rehearsal (id bigint primary key, via text not null);
create table patient (client int);
create unlogged table scratch as select 1 as id;
"""
WAITERS = "select count(*) from pg_locks where not granted and relation = 'scratch'::regclass"
VERSION = "select current_setting('server_version_num')::int / 10000"
READERS = ("service=reader connect_timeout=5", "service=balancer connect_timeout=5")


@pytest.fixture(scope="module")
def both() -> Iterator[BlueGreen]:
    with copy_of(SPEC) as cluster:
        fill(cluster)
        yield BlueGreen.of(cluster, SPEC)


def fill(cluster: Cluster) -> None:
    as_application(cluster, "service=writer", TABLES)
    for statement in findings.DATABASES:
        cluster.change(statement)
    for database, script in findings.OBJECTS.items():
        cluster.as_superuser(cluster.primary(), "psql", "-h", "/run/postgresql", database, "-Xqc", script)


def as_application(cluster: Cluster, conninfo: str, statement: str) -> str:
    return cluster.lab.execute(cluster.app, "psql", conninfo, "-XAtqc", statement).strip()


def states(both: BlueGreen, kind: str = "db") -> dict[str, str]:
    nodes = (host for host in both.cluster.lab.hosts() if host["name"].startswith(kind))
    return {host["name"]: host["state"] for host in nodes if host["state"] != "terminated"}


def registered(both: BlueGreen) -> set[str]:
    """Return the targets of the readers' load balancer."""
    lab, elb = both.cluster.lab, client(both.cluster.lab, "elbv2")
    (group,) = elb.describe_target_groups()["TargetGroups"]
    found = elb.describe_target_health(TargetGroupArn=group["TargetGroupArn"])["TargetHealthDescriptions"]
    ids = {one["Target"]["Id"] for one in found if one["TargetHealth"]["State"] != "draining"}
    return {name for name in states(both) | states(both, "read") if lab.instance_id(name) in ids}


def published(cluster: Cluster, conninfo: str) -> str:
    return "{} user={username} password={password}".format(conninfo, **secret(cluster))


def with_secret(cluster: Cluster, conninfo: str) -> str:
    """Return the major version that the published login reaches; empty if it is refused."""
    login = published(cluster, conninfo)
    return cluster.lab.execute(cluster.app, "psql", login, "-XAtqc", VERSION, check=False).strip()


def assert_served_by(cluster: Cluster, version: int) -> None:
    """The secret logs in at once. Readers may have to wait, but never reach the other generation."""
    assert [with_secret(cluster, f"service={name}") for name in ("writer", "pool")] == [str(version)] * 2
    for conninfo in READERS:
        answers = [""]

        def is_steady(conninfo: str = conninfo, answers: list[str] = answers) -> bool:
            answers.append(with_secret(cluster, conninfo))
            return all(answers[-5:])

        wait_for(f"reads at {conninfo}", is_steady, 120)
        assert set(answers) == {"", str(version)}


@contextmanager
def long_read(cluster: Cluster, conninfo: str) -> Iterator[subprocess.Popen[str]]:
    psql = ("psql", conninfo, "-XAtq", "-c", "select 'reading'", "-c", "select pg_sleep(3600)")
    command = cluster.lab.command("exec", cluster.app, "--", *psql)
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as session:
        try:
            assert session.stdout is not None
            assert session.stdout.readline() == "reading\n"
            yield session
        finally:
            session.terminate()


def writing(both: BlueGreen) -> Recorder:
    cluster = both.cluster
    nodes = {name: address for name, address in cluster.nodes().items() if name in cluster.lab.running("db")}
    return Recorder(cluster.lab, cluster.app, nodes, True, WRITE_EVERY_S, CONNECT_S)


def assert_safe(turn: Turn) -> None:
    print(f"pause {turn.pause_s:.2f} s, through PgBouncer {turn.pooled_pause_s:.2f} s")
    if turn.lost or turn.double:
        raise Unsafe(turn.lost[:5], turn.double[:5])


def refusal(both: BlueGreen, playbook: str, log: Path) -> str:
    with pytest.raises(BuildFailed) as failed:
        both.cluster.play(playbook, SPEC, str, log)
    return str(failed.value)


def recover(both: BlueGreen, victim: str) -> int:
    """Power a node on, wait until the migration replicates, and return the generation with the clients."""
    give_power_back(both.cluster.lab, victim)
    for number in (BLUE, GREEN):
        both.generation(number).wait_until_healthy(SPEC.nodes)
    return BLUE if both.wait_until_replicating()["clients_on"] == "source" else GREEN


@contextmanager
def scratch_locked(cluster: Cluster, node: str) -> Iterator[None]:
    psql = ("runuser", "-u", "postgres", "--", "psql", "-h", "/run/postgresql", "-XAtq", "app")
    command = cluster.lab.command("exec", node, "--", *psql)
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as session:
        assert session.stdout is not None
        print("begin; lock scratch in share mode; select 'locked';", file=session.stdin, flush=True)
        assert session.stdout.readline() == "locked\n"
        yield


@pytest.mark.parametrize("verb", ["check", "start"])
def test_all_refusals_are_named_before_any_instance_is_launched(both: BlueGreen, verb: str) -> None:
    answer = both.attempt(verb, "--to-version", "15")

    assert "GenerationRefused: PostgreSQL 15 is older" in answer["message"]
    assert {one["check"] for one in answer["findings"] if one["severity"] == "error"} == findings.REFUSED
    assert states(both) == {"db1": "running", "db2": "running"}


def test_the_check_passes_once_its_hint_is_followed(both: BlueGreen) -> None:
    both.cluster.query(both.cluster.primary(), findings.REMEDY, "stock")

    answer = both.migrate("check", "--to-version", str(NEW))

    assert {one["check"] for one in answer["findings"]} >= findings.WARNED
    assert states(both) == {"db1": "running", "db2": "running"}


def test_the_new_generation_is_built_without_a_failover_and_can_be_read(both: BlueGreen) -> None:
    blue, green = both.generation(BLUE), both.generation(GREEN)
    epoch = blue.wait_until_healthy(SPEC.nodes)["epoch"]
    started = blue.query(blue.primary(), "select pg_postmaster_start_time()")

    with writing(both) as recorder:
        began = time.time()
        both.begin(NEW)
        assert_safe(turn_since(recorder, began, BLUE))

    assert blue.wait_until_healthy(SPEC.nodes)["epoch"] == epoch
    assert blue.query(blue.primary(), "select pg_postmaster_start_time()") == started
    addresses = green.nodes()
    assert set(addresses) == {"db201", "db202"}
    at = "service=writer target_session_attrs=any connect_timeout=3 host={}".format
    tried = f"{VERSION}, count(*) > 0 from rehearsal"
    assert as_application(green, at(addresses[green.successor()]), tried) == f"{NEW}|t"
    with pytest.raises(BuildFailed):
        as_application(green, at(addresses[green.primary()]), tried)
    told = primacy(both.cluster, "--next-generation", "ctl", "status", "--json").stdout
    assert json.loads(told)["holder"] == green.primary()
    assert replicas.wait_until_running(green, 1) == {"read201"}
    assert registered(both) == {"db1", "db2", "read1"}


@pytest.mark.parametrize("playbook", ["site.yml", "update.yml", "upgrade_postgresql.yml", "shrink.yml"])
def test_playbooks_are_refused_meanwhile(both: BlueGreen, playbook: str, tmp_path: Path) -> None:
    assert "TwoGenerations: " in refusal(both, playbook, tmp_path / "log")


@pytest.mark.parametrize(("verb", "to", "version"), [("switch", GREEN, NEW), ("back", BLUE, OLD)])
def test_readers_and_a_password_rotated_since_the_comparison_follow_the_clients(
    both: BlueGreen, verb: str, to: int, version: int
) -> None:
    cluster = both.cluster
    both.migrate("verify")
    before = secret(cluster)["password"]
    primacy(cluster, "rotate", "--yes")
    assert secret(cluster)["password"] != before

    with long_read(cluster, READERS[0]) as at_reader, long_read(cluster, READERS[1]) as at_balancer:
        both.migrate(verb, "--yes")
        assert 0 not in (at_reader.wait(30), at_balancer.wait(30))

    assert_served_by(cluster, version)
    for database, (query, answer) in findings.OBSERVED.items():
        assert (
            as_application(cluster, published(cluster, f"service=writer dbname={database}"), query) == answer
        )


def test_a_dropped_role_stops_the_switch_and_the_new_nodes_leave_the_balancer(both: BlueGreen) -> None:
    both.migrate("verify")
    both.generation(BLUE).change("DROP ROLE leaver")

    assert both.attempt("switch", "--yes")["error"] == "Differs"
    assert registered(both) == {"db1", "db2", "read1"}

    both.migrate("start")
    both.wait_until_replicating()


def test_switches_lose_nothing_and_clients_of_pgbouncer_see_no_error(both: BlueGreen) -> None:
    cluster, said = both.cluster, list[str]()

    with writing(both) as recorder, Program(cluster.lab, cluster.app, patient_clients, "5", said.append):
        wait_for("the clients to be served", lambda: bool(said), 60)
        for _ in range(ROUNDS):
            for verb, to, version in (("switch", GREEN, NEW), ("back", BLUE, OLD)):
                assert_safe(both.turn(recorder, verb, to))
                assert as_application(cluster, "service=writer", VERSION) == str(version)

    assert json.loads(said[-1])["errors"] == []


@pytest.mark.parametrize(
    ("failing", "verb"), [(BLUE, "switch"), (BLUE, "back"), (GREEN, "switch"), (GREEN, "back")]
)
def test_the_migration_continues_after_a_failover(both: BlueGreen, failing: int, verb: str) -> None:
    """Each generation fails over once with the clients, and once without."""
    before, after = (BLUE, GREEN) if verb == "switch" else (GREEN, BLUE)
    generation = both.generation(failing)
    with writing(both) as recorder:
        both.wait_for_slots()
        began, victim = time.time(), generation.primary()
        generation.successor()
        generation.lab.fault("crash", victim)
        wait_for("a failover", lambda: generation.primary() != victim, 120)
        promoted = generation.primary()
        wait_for(
            "the promotion", lambda: generation.try_query(promoted, "select pg_is_in_recovery()") == "f", 120
        )
        log = generation.lab.execute(
            promoted, "journalctl", "-u", "primacy-postgresql", f"--since=@{began:.0f}"
        )
        assert "could not fetch failover logical slots" not in log, "the promotion has waited for TCP"

        assert recover(both, victim) == before
        assert_safe(turn_since(recorder, began, before))
        assert_safe(both.turn(recorder, verb, after))


@pytest.mark.parametrize("failing", [BLUE, GREEN])
def test_a_failover_while_the_clients_are_stopped_leaves_one_writer(both: BlueGreen, failing: int) -> None:
    green, generation = both.generation(GREEN), both.generation(failing)
    with writing(both) as recorder:
        both.wait_for_slots()
        both.migrate("verify")
        began, victim, target = time.time(), generation.primary(), green.primary()
        with scratch_locked(green, target):
            switch = both.start("switch", "--yes", "--timeout", "60")
            check = failure_of(switch)
            wait_for(
                "the switch to wait", lambda: green.try_query(target, WAITERS, "app") == "1", 120, check=check
            )
            generation.lab.fault("crash", victim)
        print(answer_of(switch))

        assert recover(both, victim) == BLUE
        assert_safe(turn_since(recorder, began, BLUE))
        both.migrate("verify")


def test_finish_leaves_an_ordinary_cluster(both: BlueGreen, tmp_path: Path) -> None:
    green, log = both.generation(GREEN), tmp_path / "log"
    with writing(both) as recorder:
        assert_safe(both.turn(recorder, "switch", GREEN))
        began = time.time()
        both.migrate("finish", "--yes")
        assert_safe(turn_since(recorder, began, GREEN))

    assert states(both) == {"db1": "off", "db2": "off", "db201": "running", "db202": "running"}
    assert (states(both, "read")["read1"], registered(both)) == ("off", {"db201", "db202", "read201"})
    primacy(green, "rotate", "--yes")
    assert_served_by(green, NEW)
    assert "ChangeRefused: " in refusal(both, "site.yml", log)
    (Path(green.inventory) / "group_vars/all/version.yml").write_text(f"postgresql_version: {NEW}\n")
    assert green.play("site.yml", SPEC, str, log, *WHOLE)["changed"] == 0
    green.query(green.primary(), "truncate scratch", "app")  # or the switchover would need consent
    green.switch_over(green.successor())
    green.wait_until_healthy(SPEC.nodes)
    primacy(green, "ctl", "backup", "create", "after-the-upgrade", "--hurry", timeout_s=600)
    primacy(green, "ctl", "doctor")


def test_the_old_generation_is_terminated_only_on_request(both: BlueGreen, tmp_path: Path) -> None:
    assert not both.attempt("finish", "--remove-old")["ok"]
    assert len(states(both)) == 2 * SPEC.nodes

    both.migrate("finish", "--remove-old", "--yes")

    assert states(both) == {"db201": "running", "db202": "running"}
    assert states(both, "read").keys() == {"read201"}


def test_a_third_generation_can_be_built_and_given_up(both: BlueGreen, tmp_path: Path) -> None:
    green = both.generation(GREEN)
    with writing(both) as recorder:
        began = time.time()
        both.begin(NEW)
        both.migrate("verify")
        both.migrate("abort", "--yes")
        assert_safe(turn_since(recorder, began, GREEN))

    assert states(both) == {"db201": "running", "db202": "running", "db301": "off", "db302": "off"}
    assert (states(both, "read")["read301"], registered(both)) == ("off", {"db201", "db202", "read201"})
    assert_served_by(green, NEW)
    assert green.query(green.primary(), "select to_regrole('primacy_migration') is null") == "t"
    assert green.play("site.yml", SPEC, str, tmp_path / "log", *WHOLE)["changed"] == 0


def test_teardown_removes_every_generation(both: BlueGreen, tmp_path: Path) -> None:
    both.cluster.play("teardown.yml", SPEC, str, tmp_path / "log", "-e", "teardown_confirm=primacy")

    assert "-e restore_generation=2" in " ".join((tmp_path / "log").read_text().split())
    assert states(both) | states(both, "read") == {}
