"""A cluster with a partner refuses a migration before it touches PostgreSQL."""

import json
import subprocess

import pytest
import yaml
from tests.unit.test_config import PARTNER, but

from failover_agent.paths import NODE_PROGRAM


@pytest.mark.parametrize("verb", ["check", "start", "status"])
def test_the_refusal_names_the_partner(tmp_path, verb):
    (tmp_path / "agent.yml").write_text(yaml.safe_dump(but("partner", PARTNER)))

    argv = (NODE_PROGRAM, "migrate", "--config", "agent.yml", verb)
    done = subprocess.run(argv, cwd=tmp_path, input=b"{}", capture_output=True)

    refusal = json.loads(done.stdout)
    assert (done.returncode, "has the partner far" in refusal["message"]) == (1, True)
    assert "region detach" in refusal["remedy"]
