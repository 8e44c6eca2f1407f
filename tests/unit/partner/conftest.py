"""A built cluster that names a partner, and that partner before and after it is built."""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.unit.ec2_lab.api_lab import Lab, fresh_lab
from tests.unit.partner.clusters import Cluster


@pytest.fixture
def lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Lab]:
    with fresh_lab(tmp_path) as made:
        for name in [name for name in os.environ if name.startswith("AWS_")]:
            monkeypatch.delenv(name)
        for name, value in {
            "ENDPOINT_URL": f"http://127.0.0.1:{made.port}",
            "ACCESS_KEY_ID": "AKIACONTROLLER",
            "SECRET_ACCESS_KEY": "x",
            "EC2_METADATA_DISABLED": "true",
            "CONFIG_FILE": os.devnull,
            "SHARED_CREDENTIALS_FILE": os.devnull,
        }.items():
            monkeypatch.setenv(f"AWS_{name}", value)
        yield made


@pytest.fixture
def new(lab: Lab, tmp_path: Path) -> Cluster:
    return Cluster(lab, tmp_path, "shop-dr", "eu-west-1", 2)


@pytest.fixture
def shop(lab: Lab, tmp_path: Path, new: Cluster) -> Cluster:
    made = Cluster(lab, tmp_path, "shop", "eu-central-1", 1)
    made.names(new)
    new.names(made)
    made.build()
    return made


@pytest.fixture
def standby(shop: Cluster, new: Cluster) -> Cluster:
    new.build()
    shop.step("record")
    shop.state, new.state = "writer", "standby"
    return new
