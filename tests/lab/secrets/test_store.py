"""A running cluster's secrets move to Secrets Manager, serve a second controller, and move back.

The tests run in this order. Any may be left out: fixtures make up for the earlier ones.
"""

from __future__ import annotations

import json
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from pathlib import Path

import pytest

from primacy.controller.secret_store import directory
from rehearsal.aws import client
from rehearsal.cluster import ROOT, Cluster
from rehearsal.errors import BuildFailed
from rehearsal.scenarios.steps import TestRun, power_loss
from rehearsal.settings_file import write_settings
from tests.lab.conftest import SPEC
from tests.lab.judgement import assert_safe
from tests.lab.labs import WHOLE
from tests.lab.operator.command import PRIMACY, environment

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

ROLES = [{"name": "app", "password_file": "app"}, {"name": "report", "password_file": "report"}]
STORED = {
    "primacy_secrets": "secrets-manager",
    "primacy_secrets_parameters": ["report"],
    "postgresql_roles": ROLES,
}


@dataclass
class Controller:
    """A controller with an inventory of its own."""

    cluster: Cluster
    place: Path
    secrets: Path
    played: set[str] = field(default_factory=set)

    def declare(self, **settings: object) -> None:
        settings["primacy_secrets_dir"] = str(self.secrets)
        write_settings(self.place / "inventory/group_vars/all/own.yml", settings)

    def play(self, playbook: str, *words: str) -> dict[str, int]:
        log = self.place / f"{playbook}.log"
        recap = self.cluster.play(playbook, SPEC, print, log, "-v", *words)
        passwords = [file.read_text().strip() for file in self.secrets.glob("passwords/*")]
        assert not any(password in log.read_text() for password in passwords)
        self.played.add(playbook)
        return recap

    def primacy(self, *words: str) -> str:
        """Run the command without its cache."""
        with tempfile.TemporaryDirectory() as cache:
            variables = environment(self.cluster) | {"XDG_CACHE_HOME": cache}
            return subprocess.check_output([PRIMACY, *words], env=variables, text=True, timeout=180)


def controller(cluster: Cluster, place: Path, secrets: Path) -> Controller:
    inventory = shutil.copytree(ROOT / cluster.inventory, place / "inventory")
    made = Controller(replace(cluster, inventory=str(inventory)), place, secrets)
    made.declare(**STORED)
    return made


@pytest.fixture(scope="module")
def first(cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Controller:
    secrets = Path(cluster.lab.environment()["PRIMACY_SECRETS_DIR"])
    return controller(cluster, tmp_path_factory.mktemp("first"), secrets)


@pytest.fixture(scope="module")
def second(cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Controller:
    place = tmp_path_factory.mktemp("second")
    return controller(cluster, place, place / "inventory/.secrets")


@pytest.fixture
def moved(first: Controller, second: Controller) -> None:
    """The secrets are in Secrets Manager, and both controllers have a working copy."""
    if "move_secrets.yml" not in first.played:
        first.play("move_secrets.yml")
        second.primacy("psql", "-c", "select")


@pytest.fixture
def applied(moved: None, first: Controller) -> None:
    """The cluster also has the roles of the new inventory."""
    if "site.yml" not in first.played:
        first.play("site.yml")


@pytest.fixture
def empty_home(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    with tempfile.TemporaryDirectory() as home:  # short, because SSH's sockets lie in it
        monkeypatch.setenv("HOME", home)
        # Ansible expands ~ by HOME in one place, and by the user database in another.
        monkeypatch.setenv("ANSIBLE_ASYNC_DIR", f"{home}/.ansible_async")
        monkeypatch.delenv("XDG_CACHE_HOME", raising=False)
        yield


def logs_in_as(cluster: Cluster, published: str) -> str:
    """Log in from the application host with nothing but the published JSON."""
    login = json.loads(published)
    script = 'printf %s "$1" > /run/published.crt && PGPASSWORD=$2 psql -XAt "$3" -c "select current_user"'
    target = "host={host} port={port} dbname={dbname} user={username}".format(**login)
    target += " sslmode=verify-full sslrootcert=/run/published.crt"
    return cluster.lab.execute(
        cluster.app, "sh", "-c", script, "sh", login["ca"], login["password"], target
    ).strip()


@pytest.mark.usefixtures("empty_home")
def test_after_the_move_the_command_works_on_a_second_controller(
    first: Controller, second: Controller
) -> None:
    with pytest.raises(BuildFailed, match="SecretMissing"):
        first.play("site.yml")

    first.play("move_secrets.yml")

    assert second.primacy("psql", "-Atc", "select pg_is_in_recovery()") == "f\n"
    assert directory.read(second.secrets) == directory.read(first.secrets)


@pytest.mark.usefixtures("moved")
def test_applications_get_their_logins_without_a_failover(cluster: Cluster, first: Controller) -> None:
    before = cluster.wait_until_healthy(SPEC.nodes)

    first.play("site.yml")

    after = cluster.wait_until_healthy(SPEC.nodes)
    assert (after["holder"], after["epoch"]) == (before["holder"], before["epoch"])
    secret = client(cluster.lab, "secretsmanager").get_secret_value(SecretId="primacy/primacy/roles/app")
    parameter = client(cluster.lab, "ssm").get_parameter(
        Name="/primacy/primacy/roles/report", WithDecryption=True
    )
    assert logs_in_as(cluster, secret["SecretString"]) == "app"
    assert logs_in_as(cluster, parameter["Parameter"]["Value"]) == "report"


@pytest.mark.usefixtures("applied", "empty_home")
def test_a_second_controller_with_an_empty_home_changes_nothing(second: Controller) -> None:
    shutil.rmtree(second.secrets)

    assert second.play("site.yml", *WHOLE)["changed"] == 0


@pytest.mark.usefixtures("applied")
def test_a_failover_and_the_command_need_no_secrets_manager(run: TestRun, first: Controller) -> None:
    cluster, kms = run.cluster, client(run.cluster.lab, "kms")
    key = kms.describe_key(KeyId="alias/primacy/primacy/secrets")["KeyMetadata"]["KeyId"]
    kms.disable_key(KeyId=key)

    assert_safe(power_loss(run))

    assert first.primacy("psql", "-Atc", "select pg_is_in_recovery()") == "f\n"
    with pytest.raises(BuildFailed, match="SecretsUnavailable"):
        first.play("site.yml")
    calls = [call for call in cluster.lab.history(100_000) if call["service"] in ("secretsmanager", "ssm")]
    assert {call["caller"] for call in calls} == {"127.0.0.1"}
    kms.enable_key(KeyId=key)


@pytest.mark.usefixtures("applied")
def test_the_secrets_move_back(cluster: Cluster, first: Controller, second: Controller) -> None:
    second.declare(postgresql_roles=ROLES)
    with pytest.raises(BuildFailed, match="SecretsMoved"):
        second.play("prove.yml")

    assert [second.play("move_secrets.yml")["changed"] for _ in range(2)] == [1, 0]

    assert client(cluster.lab, "secretsmanager").list_secrets()["SecretList"] == []
    assert directory.read(second.secrets) == directory.read(first.secrets)
    assert second.play("prove.yml")["changed"] == 0
