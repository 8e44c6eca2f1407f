"""`primacy rotate ssh-key` with OpenSSH's client, SSH servers on loopback, and the lab's API."""

from __future__ import annotations

import shutil
from pathlib import Path
from typing import Any

import paramiko
import pytest

from primacy.cli.cluster.keys import openssh
from primacy.cli.hosts import restart
from primacy.cli.hosts.ssh_key import keyring, rotation
from primacy.controller import key_pair, read_cluster
from primacy.controller.secret_store import directory, working_copy
from primacy.controller.secret_store.account import Account
from primacy_base.common.errors import Failure
from primacy_base.common.ownership import tag_of
from tests.contract.operator.fleet import ROLES, SESSION, Fleet, Killed, fleet
from tests.contract.provisioning.governed import public_key

__all__ = ["fleet"]
pytestmark = pytest.mark.slow

ROTATE = ("rotate", "ssh-key", "--yes")


def key_of(file: Path) -> str:
    return paramiko.PKey.from_path(file).get_base64()


def authorized(fleet: Fleet, name: str) -> list[str]:
    return [line.split()[1] for line in fleet.servers[name].keys_file.read_text().splitlines()]


def assert_only_the_current_key(fleet: Fleet, *further: str) -> None:
    current = key_of(fleet.key_file)
    for name, server in fleet.servers.items():
        assert sorted(authorized(fleet, name)) == sorted([current, *further]), name
        assert (server.programs / "root.keys").read_text().split()[3:4] in ([], [current])
    (pair,) = fleet.ec2.describe_key_pairs(IncludePublicKey=True)["KeyPairs"]
    assert pair["PublicKey"].split()[1] == current
    assert sorted(file.name for file in fleet.key_file.parent.iterdir()) == ["id_ed25519", "id_ed25519.pub"]


def reboot(fleet: Fleet, name: str) -> None:
    fleet.switch(name, "stopped")
    fleet.switch(name, "running")


def kill_at(patch: pytest.MonkeyPatch, owner: object, name: str, number: int = 1) -> None:
    """Kill the command instead of this call."""
    real = getattr(owner, name)
    calls = []

    def call(*arguments: Any, **options: Any) -> Any:
        calls.append(name)
        if len(calls) == number:
            raise Killed
        return real(*arguments, **options)

    patch.setattr(owner, name, call)


@pytest.mark.guard
def test_the_old_key_opens_no_running_stopped_or_later_host(fleet: Fleet) -> None:
    old = key_of(fleet.key_file)
    before = directory.read(fleet.secrets)
    fleet.switch("db2", "stopped")
    fleet.switch("nat-a", "terminated")
    fleet.primacy("rotate", "ssh-key")
    assert (directory.read(fleet.secrets), authorized(fleet, "db1")) == (before, [old])

    fleet.primacy(*ROTATE)
    fleet.primacy(*ROTATE)  # db2 misses both
    assert fleet.state("db2") == "stopped"
    fleet.switch("db2", "running")
    fleet.launch()

    assert key_of(fleet.key_file) != old
    assert_only_the_current_key(fleet)


def test_a_boot_hook_does_not_bring_back_keys_that_were_revoked_since(fleet: Fleet) -> None:
    ann = public_key()
    fleet.settings["primacy_ssh_public_keys"] = [ann]
    fleet.switch("db2", "stopped")
    fleet.primacy(*ROTATE)
    fleet.switch("db2", "running")
    assert_only_the_current_key(fleet, ann.split()[1])

    fleet.settings["primacy_ssh_public_keys"] = []
    fleet.primacy(*ROTATE)
    reboot(fleet, "db2")

    assert_only_the_current_key(fleet)


@pytest.mark.guard
def test_outdated_secrets_neither_launch_nor_rotate(fleet: Fleet) -> None:
    outdated = shutil.copytree(fleet.secrets, fleet.folder / "outdated")
    fleet.primacy(*ROTATE)
    fleet.secrets = outdated

    with pytest.raises(Failure, match="SshKeyRevoked"):
        fleet.launch()
    fleet.primacy(*ROTATE, "--restart", error="SshKeyRevoked")


def test_revocations_outlast_a_crash_that_leaves_no_key_pair(fleet: Fleet) -> None:
    def kill(**_: object) -> None:
        raise Killed

    current = fleet.secrets
    first = shutil.copytree(current, fleet.folder / "first")
    fleet.primacy(*ROTATE)
    second = shutil.copytree(current, fleet.folder / "second")
    SESSION.events.register("before-call.ec2.ImportKeyPair", kill)
    try:
        with pytest.raises(Killed):
            fleet.primacy(*ROTATE)
    finally:
        SESSION.events.unregister("before-call.ec2.ImportKeyPair", kill)

    for outdated in (first, second):
        fleet.secrets = outdated
        with pytest.raises(Failure, match="SshKeyRevoked"):
            fleet.launch()
        fleet.primacy(*ROTATE, "--restart", error="SshKeyRevoked")

    fleet.secrets = current
    fleet.launch()
    (pair,) = fleet.ec2.describe_key_pairs()["KeyPairs"]
    assert len(tag_of(pair, key_pair.REVOKED).split()) == 2


@pytest.mark.guard
def test_hosts_that_keep_the_old_key_are_named_and_hold_up_no_other(fleet: Fleet) -> None:
    old = key_of(fleet.key_file)
    fleet.silent = {"db2"}
    fleet.switch("nat-a", "stopped")
    fleet.ec2.modify_instance_attribute(InstanceId=fleet.ids["nat-a"], UserData={"Value": b"#cloud-config"})

    named = fleet.primacy(*ROTATE, error="RotationIncomplete").partition("Error:")[2]
    assert [name for name in ROLES if name in named] == ["db2", "nat-a"]
    assert [name for name in ROLES if old in authorized(fleet, name)] == ["db2", "nat-a"]

    fleet.silent = set()
    fleet.switch("nat-a", "running")
    fleet.primacy(*ROTATE)
    assert_only_the_current_key(fleet)


@pytest.mark.guard
def test_an_old_key_that_sshd_finds_in_another_file_fails_the_rotation(fleet: Fleet) -> None:
    file = fleet.servers["db2"].keys_file
    shutil.copy(file, file.with_name("admin2.keys"))

    fleet.primacy(*ROTATE, error="RotationIncomplete")


@pytest.mark.guard
def test_a_rotation_that_cannot_revoke_the_key_is_refused_before_any_change(fleet: Fleet) -> None:
    before = directory.read(fleet.secrets)
    fleet.silent = set(ROLES)
    fleet.primacy(*ROTATE, "--restart", error="RotationRefused")
    fleet.silent = set()
    fleet.settings["primacy_ssh_public_keys"] = fleet.key_file.with_suffix(".pub").read_text()
    fleet.primacy(*ROTATE, error="RotationRefused")

    assert (directory.read(fleet.secrets), fleet.stops()) == (before, [])


@pytest.mark.parametrize(
    "step",
    [
        pytest.param((keyring, "write_durably", 5), id="half a new key"),
        pytest.param((keyring, "write_durably", 6), id="before the switch"),
        pytest.param((keyring, "write_durably", 7), id="in the switch"),
        pytest.param((key_pair, "changes"), id="before the key pair"),
        pytest.param((rotation, "progress", 3), id="before revoking"),
        pytest.param((keyring.Keyring, "forget_kept"), id="before the end"),
    ],
)
def test_after_a_crash_every_host_opens_and_the_next_run_completes(fleet: Fleet, step: Any) -> None:
    fleet.switch("db2", "stopped")
    with pytest.MonkeyPatch.context() as patch:
        kill_at(patch, *step)
        with pytest.raises(Killed):
            fleet.primacy(*ROTATE)
    fleet.switch("db2", "running")
    assert all(key_of(fleet.key_file) in authorized(fleet, name) for name in ROLES)

    fleet.primacy(*ROTATE)
    assert_only_the_current_key(fleet)


def test_a_key_pair_that_a_crash_left_deleted_is_imported_again(fleet: Fleet) -> None:
    fleet.ec2.delete_key_pair(KeyName="shop")
    fleet.primacy(*ROTATE)
    assert_only_the_current_key(fleet)


@pytest.mark.parametrize("store", [1, 2, 3])
def test_with_secrets_manager_another_controller_completes_a_lost_ones_run(fleet: Fleet, store: int) -> None:
    def use_new_controller(name: str) -> None:
        fleet.secrets = fleet.folder / name
        with working_copy.opened(Account(SESSION, "shop"), fleet.secrets) as copy:
            copy.fetch()

    fleet.settings["primacy_secrets"] = "secrets-manager"
    with working_copy.opened(Account(SESSION, "shop"), fleet.secrets) as copy:
        copy.store()
    with pytest.MonkeyPatch.context() as patch:
        kill_at(patch, working_copy.WorkingCopy, "store", store)
        with pytest.raises(Killed):
            fleet.primacy(*ROTATE)

    use_new_controller("second")
    assert all(key_of(fleet.key_file) in authorized(fleet, name) for name in ROLES)
    fleet.primacy(*ROTATE)
    use_new_controller("third")
    assert_only_the_current_key(fleet)


def test_a_further_key_replaces_a_lost_one_without_a_restart(fleet: Fleet) -> None:
    own = fleet.folder / "ann"
    openssh("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(own))
    fleet.settings["primacy_ssh_public_keys"] = [own.with_suffix(".pub").read_text()]
    fleet.settings["ansible_ssh_extra_args"] = f"-i {own}"
    fleet.primacy(*ROTATE)
    shutil.rmtree(fleet.secrets)

    fleet.primacy(*ROTATE)

    assert fleet.stops() == []
    assert_only_the_current_key(fleet, key_of(own))


def test_without_any_key_restarts_let_the_operator_in_even_across_a_crash(fleet: Fleet) -> None:
    shutil.rmtree(fleet.secrets)
    fleet.primacy(*ROTATE, error="RotationRefused")
    with pytest.MonkeyPatch.context() as patch:
        kill_at(patch, restart.Restarter, "start")
        with pytest.raises(Killed):
            fleet.primacy(*ROTATE, "--restart")

    said = fleet.primacy(*ROTATE, "--restart")

    assert fleet.stops() == ["db2", "nat-a", "db1"]
    assert said.index("Switching over from db1") < said.index("Stopping db1")
    assert {fleet.state(name) for name in ROLES} == {"running"}
    assert_only_the_current_key(fleet)
    assert not read_cluster.read(SESSION, "shop", fleet.secrets)["has_secrets"], (
        "site.yml must make no new CA"
    )
