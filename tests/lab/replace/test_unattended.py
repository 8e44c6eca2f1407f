"""`primacy maintain` alone restores a terminated standby, and a revoked SSH key opens no host.

The tests run in this order, so that the restored standby is launched after a rotation.
"""

from __future__ import annotations

import json
import shutil
import subprocess
import time
from pathlib import Path
from typing import Any

import pytest

from primacy.controller import read_cluster
from primacy_base.common.ownership import tag_of
from rehearsal.waiting import wait_for
from tests.lab.replace.shop import SOON_S, Shop

pytestmark = pytest.mark.lab

NODES = ("db1", "db2", "db3")


def window(opens_in_s: float) -> str:
    opens = time.gmtime(time.time() + opens_in_s)
    closes = time.gmtime(time.time() + opens_in_s + 3600)
    return f"{time.strftime('%a %H:%M', opens)}-{time.strftime('%H:%M', closes)}"


def key_file(shop: Shop) -> Path:
    named = shop.lab.environment().get("PRIMACY_SECRETS_DIR")
    return Path(named or shop.lab.own_inventory / ".secrets", "ssh/id_ed25519")


def hosts(shop: Shop) -> set[str]:
    return {tag_of(one, "Name") for one in read_cluster.instances(shop.ec2, "shop")}


def opens(shop: Shop, key: Path, name: str) -> bool:
    """Return sshd's first answer to this key."""
    options = ["-Fnone", "-oProxyCommand=ec2-lab tunnel %h %p", "-oIdentityAgent=none", "-oBatchMode=yes"]
    options += ["-oUserKnownHostsFile=/dev/null", "-oStrictHostKeyChecking=no", "-oConnectTimeout=20"]
    argv = ["ssh", *options, "-i", str(key), f"admin@{shop.instance(name)['PrivateIpAddress']}", "true"]

    def answer() -> subprocess.CompletedProcess[str] | None:
        done = subprocess.run(argv, env=shop.lab.environment(), input="", capture_output=True, text=True)
        return done if done.returncode == 0 or "Permission denied" in done.stderr else None

    return wait_for(f"sshd of {name}", answer, SOON_S, every_s=1).returncode == 0


def opened_by(shop: Shop, key: Path) -> set[str]:
    return {name for name in hosts(shop) if opens(shop, key, name)}


def a_standby(shop: Shop) -> str:
    return max(set(NODES) - {shop.cluster.primary()})


def status(shop: Shop) -> Any:
    return json.loads(shop.primacy("status", "--json").stdout)


@pytest.fixture(scope="module", autouse=True)  # before any rotation
def old_key(shop: Shop, tmp_path_factory: pytest.TempPathFactory) -> Path:
    return Path(shutil.copy(key_file(shop), tmp_path_factory.mktemp("laptop")))


def test_the_old_key_opens_no_host_even_if_it_was_stopped(shop: Shop, old_key: Path) -> None:
    name = a_standby(shop)
    instance = shop.instance(name)
    assert opens(shop, old_key, name)
    with shop.writing():
        shop.ec2.stop_instances(InstanceIds=[instance["InstanceId"]])
        wait_for(f"the stop of {name}", lambda: shop.state_of(instance) == "stopped", SOON_S, every_s=1)
        try:
            shop.primacy("rotate", "ssh-key", "--yes")
            assert shop.state_of(instance) == "stopped"
        finally:
            shop.ec2.start_instances(InstanceIds=[instance["InstanceId"]])

        assert not opens(shop, old_key, name), "not even while it boots"
        assert opened_by(shop, old_key) == set()
        assert opened_by(shop, key_file(shop)) == hosts(shop)
        shop.await_three_copies()


def test_a_declared_key_opens_every_host(shop: Shop, tmp_path: Path) -> None:
    further = tmp_path / "ann"
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(further)], check=True)
    shop.set(primacy_ssh_public_keys=[further.with_suffix(".pub").read_text()])

    shop.primacy("apply")

    assert opened_by(shop, further) == hosts(shop)


def test_maintain_restores_a_terminated_standby_without_the_old_key(shop: Shop, old_key: Path) -> None:
    shop.set(primacy_maintenance_window=window(2 * 86400))
    name = a_standby(shop)
    with shop.writing():
        shop.terminate(name)
        shop.primacy("maintain")
        shop.await_three_copies()

    def is_reported() -> bool:
        events = (status(shop)["maintenance"]["record"] or {}).get("events", [])
        return [event["state"] for event in events[-2:]] == ["started", "finished"]

    wait_for("the events", is_reported, SOON_S, every_s=10)
    assert not opens(shop, old_key, name)
    assert opens(shop, key_file(shop), name)


def test_a_restart_opens_a_primary_that_accepts_no_key_and_ends_its_scheduled_event(shop: Shop) -> None:
    def alerted() -> list[str] | None:
        alerts = status(shop)["alerts"]
        return alerts and [one["node"] for one in alerts if one["name"] == "node-event-scheduled"]

    primary = shop.cluster.primary()
    shop.lab.fault("degrade", primary)
    wait_for("the alert", lambda: alerted() == [primary], SOON_S, every_s=10)
    shop.lab.execute(primary, "truncate", "--size=0", "/home/admin/.ssh/authorized_keys")
    with shop.writing(*NODES):
        shop.primacy("rotate", "ssh-key", "--restart", "--yes")
        shop.await_three_copies()

    assert shop.cluster.primary() != primary
    assert opens(shop, key_file(shop), primary)
    wait_for("the alert's end", lambda: alerted() == [], SOON_S, every_s=10)
