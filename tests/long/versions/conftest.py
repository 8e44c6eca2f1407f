"""One cluster per PostgreSQL version, on hosts of the Debian release that has it."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from ec2_lab import preview
from ec2_lab.image.recipe import DEBIAN_OF
from rehearsal.cluster import Cluster, ClusterSpec
from rehearsal.scenarios.steps import TestRun
from tests.lab.labs import LAB, fresh_lab, written_to


@pytest.fixture(scope="module", params=[*sorted(DEBIAN_OF), preview.POSTGRES])
def spec(request: pytest.FixtureRequest) -> ClusterSpec:
    # Two nodes in async: what a dead primary had not sent yet is what pg_rewind is for.
    return ClusterSpec(nodes=2, mode="async", postgres=request.param)


@pytest.fixture(scope="module")
def cluster(spec: ClusterSpec, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    log = tmp_path_factory.mktemp(f"postgres{spec.postgres}") / "site.log"
    with fresh_lab(f"{LAB}-versions", spec.postgres) as lab:
        cluster = Cluster(lab)
        cluster.play("site.yml", spec, print, log)
        yield cluster


@pytest.fixture
def run(cluster: Cluster, spec: ClusterSpec) -> Iterator[TestRun]:
    with written_to(cluster, spec) as run:
        yield run


@pytest.fixture
def log(tmp_path: Path) -> Path:
    return tmp_path / "playbook.log"
