"""A data directory that exists, made ready to be a cluster's first; with real PostgreSQL programs."""

from __future__ import annotations

import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from failover_agent.adapters.postgres import PostgresPlan
from failover_agent.adapters.postgres.data_dir import on_disk
from failover_agent.errors import DataDirectoryRefused
from primacy.node.ctl import adopt
from primacy_base.hosts import inspect_server
from tests.contract.postgres_nodes import USER, newest_bin_dir
from tests.support.postgres_versions import major_version
from tests.unit.roles.programs import ROLES

pytestmark = pytest.mark.lab


@pytest.fixture
def plan() -> Iterator[PostgresPlan]:
    bin_dir = newest_bin_dir()
    with tempfile.TemporaryDirectory(prefix="pg-adopt-") as name:
        place = Path(name)
        shutil.chown(place, USER, USER)
        for secret in ("replication", "rewind"):
            (place / secret).write_text(f"{secret} secret\n")
        data_dir = place / "main"
        as_postgres(bin_dir / "initdb", "-D", str(data_dir), "-U", USER, "-A", "peer")
        yield PostgresPlan(
            node="db1",
            version=major_version(bin_dir),
            bin_dir=bin_dir,
            data_dir=data_dir,
            config_file=data_dir / "postgresql.conf",
            agent_config_file=place / "agent.conf",
            user=USER,
            socket_dir=place,
            port=5432,
            replication_port=5433,
            members={},
            tls_ca=place / "ca.crt",
            replication_secret=place / "replication",
            rewind_secret=place / "rewind",
            run_dir=place,
            state_dir=place,
        )


def as_postgres(program: Path, *words: str, stdin: str = "") -> str:
    done = subprocess.run(
        ("setpriv", f"--reuid={USER}", f"--regid={USER}", "--init-groups", str(program), *words),
        input=stdin,
        capture_output=True,
        text=True,
        cwd="/",
    )
    assert done.returncode == 0, done.stderr
    return done.stdout + done.stderr


def single_user(plan: PostgresPlan, statement: str) -> str:
    postgres = plan.bin_dir / "postgres"
    return as_postgres(postgres, "--single", "-D", str(plan.data_dir), "postgres", stdin=f"{statement};\n")


def identifier(plan: PostgresPlan) -> str:
    return on_disk.read_control(plan).system_identifier


def test_adopted_data_gets_the_clusters_roles_keeps_its_tables_and_starts_as_a_standby(
    plan: PostgresPlan,
) -> None:
    single_user(plan, "CREATE TABLE precious AS SELECT generate_series(1, 40) AS n")
    single_user(plan, "CREATE ROLE replicator NOLOGIN")

    adopt.prepare(plan, identifier(plan))
    adopt.prepare(plan, identifier(plan))  # a run that was interrupted begins anew

    assert plan.standby_signal.exists()
    plan.standby_signal.unlink()  # only so that single-user mode may look
    roles = single_user(
        plan, "SELECT count(*) AS n FROM pg_authid WHERE rolcanlogin AND rolpassword IS NOT NULL"
    )
    assert 'n = "2"' in roles
    may = "SELECT rolreplication AS may FROM pg_authid WHERE rolname = 'replicator'"
    assert 'may = "t"' in single_user(plan, may)
    assert 'n = "40"' in single_user(plan, "SELECT count(*) AS n FROM precious")


def test_an_attempt_interrupted_by_a_power_loss_is_resumed(plan: PostgresPlan) -> None:
    single_user(plan, "CREATE TABLE precious AS SELECT 1 AS n")
    own = f"-c listen_addresses='' -k {plan.socket_dir}"
    as_postgres(
        plan.bin_dir / "pg_ctl", "-D", str(plan.data_dir), "-o", own, "-l", "/dev/null", "-w", "start"
    )
    plan.data_dir.with_name("main.adopting").write_text(identifier(plan))  # as left by the attempt
    as_postgres(plan.bin_dir / "pg_ctl", "-D", str(plan.data_dir), "-m", "immediate", "-w", "stop")

    adopt.prepare(plan, identifier(plan))

    assert plan.standby_signal.exists()
    assert on_disk.read_control(plan).clean


def test_alter_system_settings_are_saved_aside_and_no_longer_apply(plan: PostgresPlan) -> None:
    auto = plan.data_dir / "postgresql.auto.conf"
    auto.write_text("# a comment\nsynchronous_standby_names = 'nobody'\n")

    adopt.prepare(plan, identifier(plan))
    adopt.prepare(plan, identifier(plan))

    assert "synchronous_standby_names" not in auto.read_text()
    kept = list(plan.data_dir.parent.glob("main.adopted-*.postgresql.auto.conf"))
    assert [path.read_text() for path in kept] == ["# a comment\nsynchronous_standby_names = 'nobody'\n"]


def test_an_original_on_another_file_system_stays_intact_with_its_tablespaces(plan: PostgresPlan) -> None:
    """Also where the run that copies it was cut short and begins anew."""
    place = plan.data_dir.parent
    space = place / "space"
    space.mkdir()
    shutil.chown(space, USER, USER)
    create = plan.bin_dir / "postgres", "--single", "-D", str(plan.data_dir), "postgres"
    as_postgres(*create, stdin=f"CREATE TABLESPACE fast LOCATION '{space}'\n")
    single_user(plan, "CREATE TABLE far TABLESPACE fast AS SELECT generate_series(1, 40) AS n")
    with tempfile.TemporaryDirectory(prefix="pg-adopt-", dir="/dev/shm") as name:  # another volume
        Path(name).chmod(0o755)
        there = Path(name) / "17/main"
        assert Path(name).stat().st_dev != place.stat().st_dev
        for _run in range(2):
            shutil.rmtree(there, ignore_errors=True)
            subprocess.run(("sh", ROLES / "adopt/files/place.sh", plan.data_dir, there), check=True)
        adopted = replace(plan, data_dir=there)
        single_user(adopted, "DELETE FROM far")

        assert 'n = "0"' in single_user(adopted, "SELECT count(*) AS n FROM far")
        assert 'n = "40"' in single_user(plan, "SELECT count(*) AS n FROM far")


def test_data_with_another_system_identifier_is_refused_and_left_unchanged(plan: PostgresPlan) -> None:
    with pytest.raises(DataDirectoryRefused):
        adopt.prepare(plan, "1")

    assert not plan.standby_signal.exists()


def test_data_that_was_not_shut_down_cleanly_is_refused_and_left_unchanged(plan: PostgresPlan) -> None:
    pg_ctl = plan.bin_dir / "pg_ctl"
    own = f"-c listen_addresses='' -k {plan.socket_dir}"
    as_postgres(pg_ctl, "-D", str(plan.data_dir), "-o", own, "-l", "/dev/null", "-w", "start")
    try:
        with pytest.raises(DataDirectoryRefused):
            adopt.prepare(plan, identifier(plan))
    finally:
        as_postgres(pg_ctl, "-D", str(plan.data_dir), "-m", "immediate", "-w", "stop")
    with pytest.raises(DataDirectoryRefused):
        adopt.prepare(plan, identifier(plan))

    assert not plan.standby_signal.exists()


def inspected(plan: PostgresPlan) -> dict[str, Any]:
    own = f"-c listen_addresses='' -k {plan.socket_dir}"
    control = (plan.bin_dir / "pg_ctl", "-D", str(plan.data_dir), "-l", "/dev/null")
    as_postgres(*control, "-o", own, "start")
    try:
        return inspect_server.query({"port": 5432, "socket": str(plan.socket_dir)}, USER, str(plan.bin_dir))
    finally:
        as_postgres(*control, "-m", "immediate", "stop")


def test_only_entries_that_keep_remote_clients_out_count_as_restrictions(plan: PostgresPlan) -> None:
    restrictions = ["host all billing all reject", "host app all samenet md5", "host all all samenet pam"]
    others = ["host all all all scram-sha-256", "host replication copier all md5", "local app app peer"]
    with (plan.data_dir / "pg_hba.conf").open("a") as file:
        file.writelines(f"{line}\n" for line in (*restrictions, *others))

    assert inspected(plan)["hba_restrictions"] == restrictions


def test_the_locales_of_a_running_servers_databases_are_read(plan: PostgresPlan) -> None:
    # Written into the catalog, because this machine need not have them.
    single_user(plan, "UPDATE pg_database SET datctype = 'de_DE.UTF-8' WHERE datname = 'template0'")
    facts = inspected(plan)

    assert "de_DE.UTF-8" in inspect_server.undeclared_locales([], facts)
    assert "de_DE.UTF-8" not in inspect_server.undeclared_locales(["de_DE.utf8"], facts)
