"""A cluster with a partner refuses a migration before it touches PostgreSQL."""

import json
import subprocess
import sys

import pytest
import yaml
from tests.unit.test_config import PARTNER, but


@pytest.mark.parametrize(
    "args",
    [
        ("primacy.node.migrate", "--config", "agent.yml", "check"),
        ("primacy.node.migrate", "--config", "agent.yml", "start"),
        ("primacy.node.migrate", "--config", "agent.yml", "status"),
    ],
)
def test_the_refusal_names_the_partner(tmp_path, args):
    (tmp_path / "agent.yml").write_text(yaml.safe_dump(but("partner", PARTNER)))

    done = subprocess.run((sys.executable, "-m", *args), cwd=tmp_path, input=b"{}", capture_output=True)

    answer = json.loads(done.stdout)
    refusal = answer.get("findings", [answer])[0]
    assert (done.returncode, "has the partner far" in refusal["message"]) == (1, True)
    assert "region detach" in refusal["hint"]
