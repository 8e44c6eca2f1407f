"""A cluster with a partner refuses a migration and a major upgrade, before either touches PostgreSQL."""

import json
import subprocess
import sys

import pytest
import yaml
from tests.unit.test_config import PARTNER, but


@pytest.mark.parametrize(
    "words",
    [
        ("failover_agent.migration", "--config", "agent.yml", "check"),
        ("failover_agent.migration", "--config", "agent.yml", "start"),
        ("failover_agent.migration", "--config", "agent.yml", "status"),
        ("failover_agent.upgrade", "check", "--config", "agent.yml", "--json"),
    ],
)
def test_the_refusal_names_the_partner(tmp_path, words):
    (tmp_path / "agent.yml").write_text(yaml.safe_dump(but("partner", PARTNER)))

    done = subprocess.run((sys.executable, "-m", *words), cwd=tmp_path, input=b"{}", capture_output=True)

    answer = json.loads(done.stdout)
    refusal = answer.get("findings", [answer])[0]
    assert (done.returncode, "has the partner far" in refusal["message"]) == (1, True)
    assert "region detach" in refusal["hint"]
