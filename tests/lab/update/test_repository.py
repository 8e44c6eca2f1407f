"""PostgreSQL's own apt repository, as the lab's stand-in, on a cluster of a version that Debian 13 lacks."""

from __future__ import annotations

import subprocess
from collections.abc import Iterator

import pytest

from rehearsal.cluster import ROOT, Cluster
from tests.lab import clusters, labs

pytestmark = pytest.mark.lab

SPEC = clusters.POSTGRES_15
NODE = "db3"
SUITE = "/srv/mirror/pgdg/dists/trixie-pgdg"
OFF = ("-e", "primacy_pgdg=false")


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with labs.copy_of(SPEC, f"{labs.LAB}-r") as copy:
        yield copy


def shell(cluster: Cluster, script: str, host: str = NODE) -> str:
    return cluster.lab.execute(host, "sh", "-ec", script, timeout_s=600).strip()


def apply(cluster: Cluster, *words: str, role: str = "name=host_base") -> subprocess.CompletedProcess[str]:
    """Run one role on NODE, as site.yml would."""
    argv = ["ansible", NODE, "-i", cluster.inventory, "--become", "-m", "include_role", "-a", role]
    return subprocess.run(
        [*argv, *SPEC.extra_vars(), *words],
        cwd=ROOT,
        env=cluster.lab.environment(),
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
    )


def our_files(cluster: Cluster, host: str = NODE) -> list[str]:
    return shell(cluster, "find /etc/apt -name 'primacy-pgdg.*'", host).split()


def candidate(cluster: Cluster, package: str) -> str:
    return shell(cluster, f"apt-cache policy {package} | sed -n 's/^ *Candidate: //p'")


def test_the_server_comes_from_the_repository_and_pooler_and_backups_from_debian(cluster: Cluster) -> None:
    assert cluster.query(cluster.primary(), "show server_version_num").startswith("15")
    for host in (NODE, cluster.app):
        sources = shell(cluster, "apt-cache madison postgresql-15", host).splitlines()
        assert ["trixie-pgdg" in line for line in sources] == [True]
    for package in ("pgbouncer", "pgbackrest"):
        assert ".pgdg" in shell(cluster, f"apt-cache madison {package}")
        assert candidate(cluster, package) == shell(cluster, f"dpkg-query -Wf '${{Version}}' {package}")
        assert ".pgdg" not in candidate(cluster, package)
    assert our_files(cluster, "nat-a") == []


def test_turning_it_off_removes_the_source_and_a_missing_version_names_the_setting(cluster: Cluster) -> None:
    assert our_files(cluster)

    assert apply(cluster, *OFF).returncode == 0
    wanted = ("-e", "postgresql_version=18", "-e", "primacy_data_volume_id=vol-none")
    missing = apply(cluster, *OFF, *wanted, role="name=postgresql tasks_from=packages")

    assert our_files(cluster) == []
    assert missing.returncode != 0
    assert "PostgresVersionMissing" in missing.stdout
    assert "primacy_pgdg" in missing.stdout


def test_a_key_with_another_fingerprint_is_refused(cluster: Cluster) -> None:
    """Debian's copy of PostgreSQL's real key is not the stand-in's."""
    before = our_files(cluster)

    done = apply(cluster, "-e", "primacy_pgdg_key=''")

    assert done.returncode != 0
    assert "RepositoryKeyWrong" in done.stdout
    assert "B97B0AFCAA1A47F044F244A07FCC7D46ACCC4CF8" in done.stdout
    assert our_files(cluster) == before


@pytest.mark.parametrize("index", ["InRelease", "main/binary-amd64/Packages"])
def test_a_tampered_index_is_refused(cluster: Cluster, index: str) -> None:
    before = our_files(cluster)
    shell(cluster, f"cp -p {SUITE}/{index} /root/index; sed -i 's/PostgreSQL/PostgreSQl/' {SUITE}/{index}")
    try:
        done = apply(cluster)
    finally:
        shell(cluster, f"mv /root/index {SUITE}/{index}")

    assert done.returncode != 0
    assert "RepositoryUnusable" in done.stdout
    assert our_files(cluster) == before


def test_turning_it_on_replaces_no_installed_package(cluster: Cluster) -> None:
    shell(cluster, "apt-get install -y --allow-downgrades /srv/mirror/apt/libpq5_*.deb")
    installed = shell(cluster, "dpkg-query --show")

    done = apply(cluster)

    assert done.returncode == 0, done.stdout
    assert ".pgdg" in candidate(cluster, "libpq5")
    assert shell(cluster, "dpkg-query --show") == installed


def test_newer_major_versions_install_beside_the_running_one(cluster: Cluster) -> None:
    unit = "systemctl daemon-reload; systemctl show -p Type -p MainPID -p DropInPaths primacy-postgresql"
    before = shell(cluster, unit)

    shell(cluster, "apt-get install -y --no-install-recommends postgresql-17 postgresql-18")

    assert shell(cluster, unit) == before
    for version in (15, 17, 18):
        programs = f"/usr/lib/postgresql/{version}/bin"
        assert f" {version}." in shell(cluster, f"{programs}/pg_amcheck --version")
        extensions = shell(cluster, f"ls $({programs}/pg_config --sharedir)/extension").split()
        assert {"amcheck.control", "pg_stat_statements.control", "pgcrypto.control"} <= set(extensions)


def test_published_updates_bring_a_newer_minor_version_of_18(cluster: Cluster) -> None:
    install = "apt-get update -qq; apt-get install -y --no-install-recommends postgresql-18 >/dev/null"
    minor = f"{install}; /usr/lib/postgresql/18/bin/postgres --version | cut -d. -f2"
    assert int(shell(cluster, minor)) == 1

    cluster.lab.call("publish-updates", "postgresql-18", timeout_s=120)

    assert int(shell(cluster, minor)) > 1
