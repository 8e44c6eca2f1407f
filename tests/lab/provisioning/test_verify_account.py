"""`verify_account.yml` on hosts: the agent's segment passes the lab's security groups."""

from __future__ import annotations

from pathlib import Path

import pytest

from rehearsal.cluster import Cluster, ClusterSpec
from tests.lab.labs import LAB, fresh_lab

pytestmark = pytest.mark.lab


def test_the_lab_behaves_as_assumed_and_nothing_stays(tmp_path: Path) -> None:
    log = tmp_path / "verify.log"
    with fresh_lab(f"{LAB}-v") as lab:
        Cluster(lab).play("verify_account.yml", ClusterSpec(), print, log, "-e", "verify_account_confirm=yes")

        assert "(the connection was reset)" in " ".join(log.read_text().split())
        assert lab.hosts() == []
