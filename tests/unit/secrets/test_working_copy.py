"""The secrets directory follows its secret, and neither a crash nor a second controller loses a file."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from botocore.exceptions import ClientError
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from tests.unit.ec2_lab.api_lab import Lab
from tests.unit.roles.region import ROOT
from tests.unit.secrets.controllers import APP, FIRST, SECRET, Controller, launch

from primacy.controller.secret_store import directory
from primacy_base.common.files import write_durably


class Crash(BaseException):
    """The controller's process ends here."""


def crash() -> None:
    raise Crash


def test_a_second_controller_gets_every_file_with_its_mode(first: Controller, second: Controller) -> None:
    (first.root / "empty").mkdir(0o700)
    write_durably(first.root / ".keytab", bytes(range(256)), mode=0o640)
    first.step("store")

    assert (second.step("fetch"), second.step("store")) == (False, False)
    assert directory.read(second.root) == directory.read(first.root)
    assert second.root.stat().st_mode & 0o777 == 0o700


def test_an_edit_and_a_deletion_reach_the_other_controller(first: Controller, second: Controller) -> None:
    second.step("fetch")
    first.write({"passwords/app": "two\n"})
    (first.root / "ca.crt").unlink()

    assert (first.step("fetch", dry=True), first.step("fetch")) == (False, True)
    second.step("fetch")
    assert second.files() == {"ca.key": "key", "passwords/app": "two\n", "ssh/id_ed25519": "ssh"}


def test_a_secret_that_does_not_read_back_fails_the_run_that_stored_it(first: Controller) -> None:
    first.write({"passwords/app": "two\n"})
    first.manager.meta.events.register(
        "provide-client-params.*.PutSecretValue", lambda params, **_: params.update(SecretBinary=b"garbled")
    )

    assert (first.refusal("store"), first.files()["passwords/app"]) == ("SecretUnreadable", "two\n")


def test_a_damaged_copy_is_repaired_and_deletes_nothing(first: Controller) -> None:
    shutil.rmtree(first.root / "passwords")
    (first.root / "ca.key").unlink()

    assert (first.step("fetch"), first.files()) == (False, FIRST)


def test_the_slower_of_two_writers_is_refused_and_its_next_run_merges(
    first: Controller, second: Controller
) -> None:
    second.step("fetch")
    first.write({"stack": "pacemaker", "ssh/known_hosts": "i-1 key\n"})
    second.write({"passwords/web": "web", "ssh/known_hosts": "i-2 key\n"})
    second.once("before-call.*.UpdateSecretVersionStage", lambda: first.step("store"))

    assert second.refusal("store") == "SecretChangedMeanwhile"
    assert second.refusal("publish", APP) == "SecretChangedMeanwhile"
    assert (second.step("fetch"), first.step("fetch")) == (True, False)
    merged = {"stack": "pacemaker", "passwords/web": "web", "ssh/known_hosts": "i-1 key\ni-2 key\n"}
    assert first.files() == second.files() == FIRST | merged


def test_two_edits_of_one_file_are_refused_until_one_is_removed(
    first: Controller, second: Controller
) -> None:
    second.step("fetch")
    first.write({"passwords/app": "first"})
    second.write({"passwords/app": "second"})
    first.step("fetch")

    assert (second.refusal("fetch"), second.files()["passwords/app"]) == ("SecretsConflict", "second")
    (second.root / "passwords/app").unlink()
    assert (second.step("fetch"), second.files()["passwords/app"]) == (False, "first")


def test_an_old_copy_of_the_directory_adds_nothing(first: Controller, second: Controller) -> None:
    second.write(FIRST | {"stack": "pacemaker"})

    assert (second.refusal("store"), second.refusal("fetch")) == ("SecretChangedMeanwhile", "SecretsConflict")


@pytest.mark.parametrize(
    "event",
    ["before-call.*.PutSecretValue", "after-call.*.PutSecretValue", "after-call.*.UpdateSecretVersionStage"],
)
def test_a_crash_while_storing_loses_nothing(first: Controller, second: Controller, event: str) -> None:
    first.write({"system-identifier": "7"})
    first.once(event, crash)
    with pytest.raises(Crash):
        first.step("store")

    first.step("fetch")
    second.step("fetch")

    assert first.files() == second.files() == FIRST | {"system-identifier": "7"}


def test_only_a_missing_secret_without_instances_means_a_new_cluster(lab: Lab, second: Controller) -> None:
    assert not second.step("fetch")
    launch(lab)
    assert second.refusal("fetch") == "SecretMissing"


def test_a_failed_read_is_not_taken_for_a_new_cluster(
    lab: Lab, first: Controller, second: Controller
) -> None:
    key = first.manager.describe_secret(SecretId=SECRET)["KmsKeyId"]
    lab.client("kms").disable_key(KeyId=key.rpartition("/")[2])

    with pytest.raises(ClientError, match="DecryptionFailure"):
        second.step("fetch")


def test_an_older_version_never_undoes_a_stored_file(first: Controller) -> None:
    old = first.manager.get_secret_value(SecretId=SECRET)["VersionId"]
    first.write({"system-identifier": "7"})
    first.step("store")
    new = first.manager.get_secret_value(SecretId=SECRET)["VersionId"]
    first.manager.update_secret_version_stage(
        SecretId=SECRET, VersionStage="AWSCURRENT", RemoveFromVersionId=new, MoveToVersionId=old
    )

    assert (first.refusal("fetch"), "system-identifier" in first.files()) == ("SecretOutdated", True)


def test_an_archive_cannot_write_outside_the_directory(first: Controller, second: Controller) -> None:
    packed = directory.pack({"../outside": directory.Entry(0o600, b"x")})
    first.manager.put_secret_value(SecretId=SECRET, SecretBinary=packed)

    assert (second.refusal("fetch"), (second.root / "../outside").exists()) == ("SecretUnreadable", False)


def test_a_directory_too_large_for_a_secret_is_refused(first: Controller) -> None:
    (first.root / "dump").write_bytes(os.urandom(70_000))

    assert first.refusal("store") == "SecretsTooLarge"


def test_sixteen_nodes_with_poolers_and_prometheus_fit(tmp_path: Path) -> None:
    key, name = (
        ec.generate_private_key(ec.SECP256R1()),
        x509.Name.from_rfc4514_string("CN=main cluster authority"),
    )
    now, pem = datetime.now(UTC), serialization.Encoding.PEM
    authority = x509.CertificateBuilder(name, name, key.public_key(), 1, now, now + timedelta(days=9))
    (tmp_path / "ca.crt").write_bytes(authority.sign(key, hashes.SHA256()).public_bytes(pem))
    plain = (serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    (tmp_path / "ca.key").write_bytes(key.private_bytes(pem, *plain))
    nodes = {f"db{n}": [f"10.0.11.{n}", "172.16.52.1", "172.16.52.2", "172.16.52.3"] for n in range(1, 17)}
    hosts = nodes | {name: ["10.0.1.9"] for name in ("app1", "mon1", "nat-a", "nat-b", "nat-c")}
    wish = {
        "folder": str(tmp_path),
        "nodes": nodes,
        "poolers": nodes,
        "exporters": hosts,
        "scrapers": {"s": []},
    }
    wish |= {"instances": {name: f"i-{os.urandom(8).hex()}" for name in hosts}}
    program = [sys.executable, str(ROOT / "src/primacy/controller/certify_nodes.py")]
    subprocess.run(program, input=json.dumps(wish | {"days": 825, "renew_days": 90}), text=True, check=True)
    shutil.copytree(ROOT / "roles/prometheus/files", tmp_path / "prometheus")

    assert len(directory.pack(directory.read(tmp_path))) < 56_000


def test_moving_back_leaves_a_complete_directory_and_can_be_reversed(
    lab: Lab, first: Controller, second: Controller
) -> None:
    launch(lab)
    first.step("publish", APP)
    second.once("after-call.*.DeleteSecret", crash)
    with pytest.raises(Crash):
        second.step("move-out", APP)

    assert [second.step("move-out", APP) for _ in range(2)] == [True, False]
    assert (second.files(), (second.root / directory.STATE).exists()) == (FIRST, False)
    assert first.manager.list_secrets()["SecretList"] == []
    assert first.refusal("fetch") == "SecretMissing"

    second.write({"passwords/app": "two\n"})
    assert (second.step("move-in"), second.step("publish", APP), second.step("move-in")) == (
        True,
        True,
        False,
    )
    first.step("fetch")
    assert (first.files()["passwords/app"], first.login("app")["password"]) == ("two\n", "two")


def test_a_write_during_the_move_back_stops_it(first: Controller, second: Controller) -> None:
    first.write({"removed": "yes"})
    second.once("before-call.*.DeleteSecret", lambda: first.step("store"))

    assert second.refusal("move-out") == "SecretChangedMeanwhile"
    assert (second.step("move-out"), second.files()["removed"]) == (True, "yes")


def test_an_outdated_copy_never_replaces_the_deleted_secret(first: Controller, second: Controller) -> None:
    second.step("fetch")
    first.write({"system-identifier": "7"})
    first.step("store")
    first.step("move-out")

    assert [second.refusal(step) for step in ("move-out", "move-in")] == ["WorkingCopyOutdated"] * 2


def test_nothing_moves_to_an_account_without_the_cluster(second: Controller) -> None:
    second.write(FIRST)

    assert second.refusal("move-in") == "NoMachines"


def test_a_cluster_of_the_same_name_starts_with_new_secrets_after_they_were_deleted(
    lab: Lab, first: Controller, second: Controller
) -> None:
    instance = launch(lab)
    assert first.refusal("delete") == "SecretsStillNeeded"
    lab.client("ec2").terminate_instances(InstanceIds=[instance])
    lab.until_state(instance, "terminated")

    assert (first.step("delete"), first.step("fetch"), first.step("delete"), first.files()) == (
        True,
        False,
        False,
        {},
    )
    first.write({"ca.key": "new"})
    first.step("store")
    second.step("fetch")
    assert second.files() == {"ca.key": "new"}


@pytest.mark.guard
def test_deleting_the_secrets_keeps_the_files_that_were_never_stored(first: Controller) -> None:
    unstored = {"passwords/app": "edited\n", "notes": "mine"}
    first.write(unstored)

    first.step("delete")

    assert first.files() == unstored
