"""Today's site.yml takes over a running cluster of 0.1.2, under that release's controller policy.

The cluster has pgpool-II, CloudWatch and Secrets Manager. Runs with --limit and --start-at-task follow.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from rehearsal import frozen
from rehearsal.aws import client
from rehearsal.cluster import Cluster, ClusterSpec
from rehearsal.errors import BuildFailed
from rehearsal.lab import Lab
from rehearsal.release import Release
from tests.contract.provisioning.released_policy import (
    RARELY_NEEDED,
    RELEASE,
    credentials_for,
    released_actions,
)
from tests.lab.labs import LAB, removed_afterwards

from .test_released_units import built_by

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]

SPEC = ClusterSpec(
    nodes=2,
    monitoring=("cloudwatch",),
    variables={"primacy_secrets": "secrets-manager", "primacy_secrets_parameters": ["app"]},
)
SPLITS_ALL = ("-e", '{"pgpool_split_roles": ["all"]}')
SYSCTLS = "/etc/sysctl.d/60-primacy.conf"
LATE_TASK = "Stop poolers that are no longer in the inventory"


def site(cluster: Cluster, log: Path, *words: str) -> str:
    cluster.play("site.yml", SPEC, print, log, *SPLITS_ALL, *words)
    cluster.wait_until_healthy(SPEC.nodes)
    return log.read_text()


def has_sysctls(cluster: Cluster, node: str) -> bool:
    return Path(SYSCTLS).name in cluster.lab.execute(node, "ls", str(Path(SYSCTLS).parent))


@pytest.fixture(scope="module")
def released() -> Iterator[Cluster]:
    """The release's cluster. Playbooks run with the permissions that its site.yml needed, and no others."""
    name = built_by(Release(RELEASE), SPEC)
    with removed_afterwards(LAB) as lab, pytest.MonkeyPatch.context() as patch:
        frozen.thaw(Cluster(lab), SPEC, name)
        actions = released_actions([*RARELY_NEEDED, "read replicas"])
        credentials = credentials_for(client(lab, "iam"), client(lab, "sts"), actions)
        restricted = lab.environment() | {
            "AWS_ACCESS_KEY_ID": credentials["AccessKeyId"],
            "AWS_SECRET_ACCESS_KEY": credentials["SecretAccessKey"],
            "AWS_SESSION_TOKEN": credentials["SessionToken"],
        }
        patch.setattr(Lab, "environment", lambda _lab: restricted)
        yield Cluster(lab)


@pytest.fixture(scope="module")
def takeover(released: Cluster, tmp_path_factory: pytest.TempPathFactory) -> str:
    """The output of the first site.yml that says whose reads pgpool splits."""
    log = tmp_path_factory.mktemp("takeover") / "site.log"
    with pytest.raises(BuildFailed):
        released.play("site.yml", SPEC, print, log)
    assert "ReadSplittingKept: " in log.read_text()
    return site(released, log)


def test_the_takeover_warns_of_what_the_policy_lacks(takeover: str) -> None:
    assert "LockDenied: " in takeover
    assert "PolicyOutdated: " in takeover


@pytest.mark.usefixtures("takeover")
def test_pgpool_still_sends_reads_to_the_standby(released: Cluster) -> None:
    # pgpool sends volatile functions, such as pg_is_in_recovery(), to the primary.
    asked = ("psql", "service=writer port=9999", "-XAtc", "select current_setting('in_hot_standby')")

    answers = {released.lab.execute(released.app, *asked).strip() for _ in range(20)}

    assert "on" in answers


@pytest.mark.usefixtures("takeover")
def test_a_run_that_is_limited_to_a_standby_repairs_only_that_node(released: Cluster, tmp_path: Path) -> None:
    standby = released.successor()
    for node in released.nodes():
        released.lab.execute(node, "rm", SYSCTLS)

    site(released, tmp_path / "site.log", "--limit", standby)

    assert [node for node in released.nodes() if has_sysctls(released, node)] == [standby]


@pytest.mark.usefixtures("takeover")
def test_a_run_can_start_at_a_late_task(released: Cluster, tmp_path: Path) -> None:
    said = site(released, tmp_path / "site.log", "--start-at-task", LATE_TASK)

    assert "TASK [Wait for SSH]" not in said
    assert "TASK [Record the system identifier]" in said
