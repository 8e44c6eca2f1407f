"""update.yml refuses what is more than an update, and leaves the host's own policy for services as it was."""

import os
import subprocess
import tempfile

import pytest

from failover_agent.adapters.postgres.access.poolers import CHANNEL
from primacy_base.common.errors import Failure
from primacy_base.hosts.update import host, packages
from primacy_base.hosts.update.packages import ENVIRONMENT, no_restarts, parse
from primacy_base.hosts.update.services import HANDOVER

OWN = "#!/bin/sh\nexit 104\n"


def test_the_plan_has_upgrades_and_the_new_packages_that_they_need():
    simulated = (
        "Inst linux-image-6.12.9 (6.12.9-1 Debian-Security:13/stable-security [amd64])\n"
        "Inst python3 [3.13.5-1] (3.13.5-2 Debian:13.1/stable [amd64]) []\n"
        "Conf python3 (3.13.5-2 Debian:13.1/stable [amd64])\n"
    )

    assert parse(simulated) == {
        "linux-image-6.12.9": {"installed": "", "version": "6.12.9-1"},
        "python3": {"installed": "3.13.5-1", "version": "3.13.5-2"},
    }


@pytest.mark.parametrize(
    ("simulated", "error"),
    [
        ("Remv pgbouncer [1.24.1-1]\n", "UpdateRemoves"),
        ("Inst python3 [3.11.2-1] (3.13.5-1 Debian:13/stable [amd64])\n", "ReleaseUpgrade"),
    ],
)
def test_a_plan_that_goes_beyond_an_update_is_refused(simulated, error):
    with pytest.raises(Failure, match=error):
        parse(simulated)


def test_a_policy_left_by_a_crash_denies_only_our_packages_and_the_next_run_restores_the_original(tmp_path):
    policy = tmp_path / "policy-rc.d"
    policy.write_text(OWN)
    policy.chmod(0o755)
    crashed = no_restarts(policy)
    crashed.__enter__()

    assert subprocess.run([policy], env=os.environ | ENVIRONMENT, check=False).returncode == 101
    assert subprocess.run([policy], check=False).returncode == 104

    with no_restarts(policy):
        pass
    assert [(file.name, file.read_text()) for file in tmp_path.iterdir()] == [("policy-rc.d", OWN)]
    policy.touch()  # for the abandoned context to remove


def test_a_restart_in_place_is_announced_where_the_poolers_listen():
    assert HANDOVER == CHANNEL


def test_check_mode_keeps_its_copy_of_the_package_lists_out_of_tmp(tmp_path, monkeypatch):
    """It may be a tmpfs that is smaller than the lists and apt's caches."""
    places = []
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    monkeypatch.setattr(host, "inspect", lambda *_: {})
    monkeypatch.setattr(packages, "keep_lists", lambda place, _: places.append(place))
    for name in ("is_interrupted", "refresh", "held", "choose"):
        monkeypatch.setattr(packages, name, lambda *_: set())
    request = host.Request(
        step="plan",
        check=True,
        packages="all",
        exclude=[],
        reboot=False,
        postgres=None,
        alone=False,
        pool_port=0,
        pool_wait_s=0,
        accept_collations=False,
    )

    host.plan(request)

    assert [place.is_relative_to(tmp_path) or place.exists() for place in places] == [False]
