"""When the controller issues a certificate, and what it is good for."""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from cryptography import x509
from tests.support.certificates import Authority, certify
from tests.unit.roles.programs import ROLES

DB1 = {"db1": ["10.0.0.1"]}
WISH = {"nodes": DB1, "poolers": DB1, "instances": {"db1": "i-1"}}
ALL = ["nodes/db1.crt", "servers/db1.crt", "monitors/db1.crt", "poolers/db1.crt"]


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    Authority(tmp_path).store_key()
    assert issued(tmp_path) == ALL
    return tmp_path


def issued(folder: Path, **changes: object) -> list[str]:
    done = certify(folder, **WISH | changes)
    assert done.returncode == 0, done.stderr
    made: list[str] = json.loads(done.stdout)
    return made


def keys(folder: Path) -> set[bytes]:
    return {path.read_bytes() for path in folder.glob("*/db1.key")}


def test_a_second_run_changes_nothing(folder: Path) -> None:
    before = keys(folder)

    assert (issued(folder), keys(folder)) == ([], before)
    assert len(before) == len(ALL)


def test_a_dry_run_finds_a_missing_record_of_the_instance(folder: Path) -> None:
    (folder / "nodes/db1.instance").unlink()

    assert [issued(folder, dry=dry) for dry in (True, True, False, True)] == [["nodes/db1.instance"]] * 2 + [
        []
    ] * 2


def test_a_dry_run_deletes_no_unused_certificate(folder: Path) -> None:
    issued(folder, dry=True, poolers={}, host_keys={"db1": {"poolers": "key"}})

    assert (folder / "poolers/db1.crt").exists()


@pytest.mark.parametrize("change", [{"renew_days": 826}, {"instances": {"db1": "i-2"}}])
def test_a_renewal_or_a_replaced_instance_gets_new_keys(folder: Path, change: dict[str, object]) -> None:
    before = keys(folder)

    assert issued(folder, **change) == ALL
    assert not keys(folder) & before


def test_another_authority_of_the_same_name_issues_everything_again(folder: Path) -> None:
    Authority(folder).store_key()

    assert issued(folder) == ALL


def test_a_run_interrupted_between_key_and_certificate_is_completed(folder: Path) -> None:
    shutil.copy(folder / "servers/db1.key", folder / "nodes/db1.key")

    assert issued(folder) == ["nodes/db1.crt"]


def test_secrets_of_an_earlier_release_get_only_new_agent_and_monitor_certificates(tmp_path: Path) -> None:
    authority = Authority(tmp_path)
    authority.store_key()
    for kind in ("nodes", "poolers"):
        (tmp_path / kind).mkdir()
        for path in authority.certificate("db1", "10.0.0.1", unit=""):
            path.rename(tmp_path / kind / path.name)
    shared = (tmp_path / "nodes/db1.key").read_bytes()

    assert issued(tmp_path, renew_days=1) == ["nodes/db1.crt", "monitors/db1.crt"]
    assert (tmp_path / "servers/db1.key").read_bytes() == shared != (tmp_path / "nodes/db1.key").read_bytes()


def test_a_host_whose_clock_is_behind_accepts_a_new_certificate(folder: Path) -> None:
    certificate = x509.load_pem_x509_certificate((folder / "nodes/db1.crt").read_bytes())

    assert certificate.not_valid_before_utc < datetime.now(UTC) - timedelta(minutes=30)


@pytest.mark.parametrize("remade", [False, True])
def test_without_the_authoritys_key_nothing_is_issued(folder: Path, remade: bool) -> None:
    before = keys(folder)
    (folder / "ca.key").unlink()
    if remade:
        shutil.copy(folder / "nodes/db1.key", folder / "ca.key")

    done = certify(folder, **WISH | {"renew_days": 826})

    assert (done.returncode, done.stderr.split(":")[0]) == (1, "AuthorityKeyLost")
    assert keys(folder) == before


@pytest.mark.playbook
def test_the_role_does_not_replace_a_lost_key_of_the_authority(folder: Path) -> None:
    (folder / "ca.key").unlink()
    tasks = [{"ansible.builtin.import_tasks": str(ROLES / "cluster_secrets/tasks/authority.yml")}]
    play = {"hosts": "localhost", "gather_facts": False, "vars": {"primacy_secrets_dir": str(folder)}}
    (folder / "play.yml").write_text(json.dumps([play | {"tasks": tasks}]))

    done = subprocess.run(
        (
            Path(sys.executable).parent / "ansible-playbook",
            "-i",
            "localhost,",
            "-c",
            "local",
            folder / "play.yml",
        ),
        cwd=ROLES.parent,
        capture_output=True,
        text=True,
    )

    assert "AuthorityKeyLost" in done.stdout
    assert not (folder / "ca.key").exists()
