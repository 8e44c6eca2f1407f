"""The steps that replace the certificate authority, and certificates for keys that stay on the hosts."""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import yaml
from tests.support.certificates import certify
from tests.unit.roles.programs import ROLES

from primacy.controller import authority
from primacy_base.common.errors import Failure
from primacy_base.inventory import outdated_secrets

pytestmark = pytest.mark.needs("openssl")

WISH = {"nodes": {"db1": ["10.0.0.1"]}, "replicators": {"db1": []}, "names": ["db.example.com"]}
STEPS = ("trust", "sign", "drop", "finish")


@pytest.fixture
def folder(tmp_path):
    """A secrets directory whose first authority has the constraints of roles/cluster_secrets."""
    command = (
        "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=ca -keyout ca.key"
        " -out ca.crt -addext basicConstraints=critical,CA:TRUE,pathlen:0 -config /dev/null"
        " -addext keyUsage=critical,keyCertSign -addext subjectKeyIdentifier=hash"
    )
    subprocess.run(command.split(), cwd=tmp_path, check=True, capture_output=True)
    shutil.copy(tmp_path / "ca.crt", tmp_path / "client.pem")
    issued(tmp_path)
    return tmp_path


def issued(folder, **more):
    done = certify(folder, **WISH | more)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def take(folder, step):
    argv = (sys.executable, "-mprimacy.controller.authority")
    request = json.dumps({"step": step, "directory": str(folder), "days": 30})
    return json.loads(subprocess.check_output(argv, input=request, text=True))


def accepts(trusted: Path, served: Path, *options: str) -> bool:
    argv = ("openssl", "verify", "-CAfile", trusted, "-untrusted", served, *options, served)
    return subprocess.run(argv, capture_output=True).returncode == 0


def test_hosts_one_rotation_step_apart_trust_each_other_and_finally_only_the_new_ca(folder):
    first = shutil.copy(folder / "nodes/db1.crt", folder / "first.pem")
    for step in STEPS:
        trusted = shutil.copy(folder / "ca.crt", folder / "trusted.pem")
        served = shutil.copy(folder / "nodes/db1.crt", folder / "served.pem")

        assert take(folder, step) == {"changed": True, "chained": True}
        assert bool(issued(folder)) == (step == "sign")

        assert accepts(trusted, folder / "nodes/db1.crt")
        assert accepts(folder / "ca.crt", served)
        assert accepts(
            folder / "client.pem", folder / "servers/db1.crt", "-verify_hostname", "db.example.com"
        )
    assert not accepts(folder / "ca.crt", first)


@pytest.mark.parametrize("done", [1, 2, 3])
def test_a_rotation_that_starts_over_keeps_the_same_new_authority(folder, done):
    for step in STEPS[:done]:
        take(folder, step)
    new = (folder / "next-ca.key").read_bytes()

    assert [take(folder, step)["changed"] for step in STEPS] == [False] * done + [True] * (4 - done)
    assert (folder / "ca.key").read_bytes() == new


@pytest.mark.parametrize("name", ["next-ca.key", "ca-chain.crt", "ca.crt"])
def test_a_crash_at_any_write_of_the_first_step_locks_out_no_client(folder, monkeypatch, name):
    write = authority.write_durably
    monkeypatch.setattr(
        authority, "write_durably", lambda path, text: sys.exit() if path.name == name else write(path, text)
    )
    with pytest.raises(SystemExit):
        authority.trust(folder, 30)

    assert issued(folder) == []
    for step in STEPS:
        take(folder, step)
        issued(folder)
    assert accepts(folder / "client.pem", folder / "servers/db1.crt")


def test_a_lost_key_is_replaced_but_clients_need_the_new_authority(folder):
    (folder / "ca.key").unlink()

    assert [take(folder, step)["chained"] for step in STEPS] == [False] * 4
    issued(folder)

    assert accepts(folder / "ca.crt", folder / "servers/db1.crt")
    assert not accepts(folder / "client.pem", folder / "servers/db1.crt")


def test_a_key_generated_on_a_host_is_certified_once_and_never_copied(folder):
    script = (ROLES / "cluster_secrets/files/make_keys.sh").read_text().replace("/etc/", f"{folder}/etc/")
    made = subprocess.run(("bash", "-c", script, "-", "servers"), check=True, capture_output=True).stdout
    (kept,) = (folder / "etc/primacy/keys").iterdir()
    keys = dict.fromkeys(("servers", "replicators"), yaml.safe_load(made)["servers"])

    assert len(issued(folder, host_keys={"db1": keys}, replicators={})) == 3

    assert (folder / "servers/db1.key").read_text() == f"/{kept.relative_to(folder)}"
    assert (issued(folder), kept.stat().st_mode & 0o777) == (["replicators/db1.crt"], 0o600), "it was unused"


@pytest.mark.parametrize(("steps", "refusals"), [(0, 0), (1, 0), (2, 0), (3, 1)])
def test_a_copy_is_outdated_once_the_nodes_have_dropped_its_authority(folder, steps, refusals):
    copy = shutil.copytree(folder, folder / "copy")
    for step in STEPS[:steps]:
        take(folder, step)
    node = {"authorities": (folder / "ca.crt").read_text(), "keys": []}

    assert len([*outdated_secrets.problems(copy, "db1", node)]) == refusals


@pytest.mark.parametrize(("kept", "refusals"), [("/a.key", 0), ("/b.key", 1)])
def test_a_copy_is_outdated_if_it_names_a_key_that_the_node_has_deleted(folder, kept, refusals):
    (folder / "servers/db1.key").write_text("/a.key")

    assert len([*outdated_secrets.problems(folder, "db1", {"authorities": "", "keys": [kept]})]) == refusals


@pytest.mark.parametrize(
    ("kind", "purpose"),
    [("replicators", "sslserver"), ("servers", "sslclient")],
    ids=["replication", "server"],
)
def test_postgresqls_certificates_are_valid_only_for_their_own_purpose(folder, kind, purpose):
    assert accepts(folder / "ca.crt", folder / kind / "db1.crt")
    assert not accepts(folder / "ca.crt", folder / kind / "db1.crt", "-purpose", purpose)


@pytest.fixture
def pair(folder, tmp_path_factory):
    """Each cluster's secrets directory, and a function that takes a step in one of them."""
    other = shutil.copytree(folder, tmp_path_factory.mktemp("partner") / "secrets")

    def step(ours, name):
        authority.main(name, str(ours), 30, {"secrets_dir": str(other if ours == folder else folder)})

    return folder, other, step


def test_a_pair_trusts_each_other_at_every_step_and_ends_with_one_new_authority(pair):
    one, other, step = pair
    order = [(one, "trust"), (other, "trust"), (other, "sign"), *((one, name) for name in STEPS[1:])]
    for ours, name in [*order, *((other, name) for name in STEPS[2:])]:
        step(ours, name)
        issued(ours)
        assert accepts(one / "ca.crt", other / "nodes/db1.crt")
        assert accepts(other / "ca.crt", one / "nodes/db1.crt")

    assert (one / "ca.crt").read_text() == (other / "ca.crt").read_text() != (one / "client.pem").read_text()
    assert accepts(other / "client.pem", other / "servers/db1.crt")


def test_no_cluster_of_a_pair_gets_two_steps_ahead(pair):
    one, other, step = pair
    step(one, "trust")
    with pytest.raises(Failure):
        step(one, "sign")
    step(other, "trust")
    step(one, "sign")
    with pytest.raises(Failure):
        step(one, "drop")
