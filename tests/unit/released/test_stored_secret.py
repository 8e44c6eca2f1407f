"""The cluster's secret, as the first release with Secrets Manager stored it, is fetched whole."""

from __future__ import annotations

import base64
from pathlib import Path

from tests.unit.ec2_lab.api_lab import fresh_lab
from tests.unit.released.stored import WRITTEN
from tests.unit.secrets.controllers import Controller


def test_a_new_controller_fetches_the_secret_that_0_1_2_stored(tmp_path: Path) -> None:
    written = WRITTEN["345bc99b"]
    ((name, secret),) = written["secrets"].items()
    with fresh_lab(tmp_path) as region:
        content = {"SecretBinary": base64.b64decode(secret["SecretBinary"])}
        region.client("secretsmanager").create_secret(Name=name, **secret | content)
        controller = Controller(region, tmp_path / "secrets")

        controller.step("fetch")

    assert controller.files() == written["shown"]["secret files"]
