"""No log fills the root volume."""

import pytest

from tests.lab.logs import unbounded_logs

pytestmark = pytest.mark.lab


def test_everything_logs_to_the_journal_which_has_a_limit(cluster):
    assert unbounded_logs(cluster.lab) == set()
    for host in cluster.lab.running(""):
        settings = cluster.lab.execute(host, "systemd-analyze", "cat-config", "systemd/journald.conf")
        assert "\nSystemMaxUse=" in settings
