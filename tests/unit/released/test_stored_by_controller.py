"""This version reads what the releases' controllers stored in their directories and in AWS."""

from __future__ import annotations

import base64
import json
from collections.abc import Iterator
from dataclasses import asdict
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from tests.unit.ec2_lab.api_lab import Lab, fresh_lab
from tests.unit.released.stored import V0_4, each, lost, unpacked
from tests.unit.secrets.controllers import APP, Controller

from failover_agent.config import SourcePart
from primacy.cli.commands.migrate import physical_record
from primacy.controller import applied, copy_routes
from primacy.controller.partner import pairing, shared_secrets
from primacy.controller.partner.writer_dns import Zones
from primacy.controller.playbook_lock import Lock, Run
from primacy.controller.power import Power
from primacy.node.rotation.secret import Secret
from primacy_base.common.ownership import Owner, Standing

OWNER = Owner("main", "eu-central-1")
TABLE = "primacy"
ITEMS = V0_4["controller_items"]
WORKING_COPY = V0_4["directories"]["working copy"]


@pytest.fixture(scope="module")
def lab(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    """A region with the items, secrets and parameters of 0.4.0. No test changes them."""
    with fresh_lab(tmp_path_factory.mktemp("region")) as made:
        dynamodb = made.client("dynamodb")
        keys = {"cluster": "HASH", "item": "RANGE"}
        dynamodb.create_table(
            TableName=TABLE,
            KeySchema=[{"AttributeName": name, "KeyType": kind} for name, kind in keys.items()],
            AttributeDefinitions=[{"AttributeName": name, "AttributeType": "S"} for name in keys],
            BillingMode="PAY_PER_REQUEST",
        )
        for item in ITEMS.values():
            dynamodb.put_item(TableName=TABLE, Item=item)

        manager = made.client("secretsmanager")
        for name, secret in V0_4["secrets"].items():
            binary = {key: base64.b64decode(text) for key, text in secret.items() if key == "SecretBinary"}
            manager.create_secret(Name=name, **secret | binary)
        for name, parameter in V0_4["parameters"].items():
            made.client("ssm").put_parameter(Name=name, **parameter)
        yield made


def test_a_stopped_cluster_is_remembered_as_it_was(lab: Lab) -> None:
    written = json.loads(ITEMS["stop"]["stop_json"]["S"]) | {"is_resumed": True}

    assert lost(written, asdict(Power(lab.client, OWNER, TABLE).recorded())) == {}


def test_the_playbook_lock_names_its_holder(lab: Lab) -> None:
    written = {name: value["S"] for name, value in ITEMS["lock"].items()}

    seen = Lock(lab.client("dynamodb"), TABLE, "main", Run("", "", "", "", "")).read()

    read = asdict(seen.holder) | {"since": str(seen.since), "expires": str(seen.expires)}
    assert lost(written, read).keys() == {"/cluster", "/item"}


@each("directories", "applied inventory")
def test_an_unchanged_inventory_still_counts_as_applied(written: Any, lab: Lab, tmp_path: Path) -> None:
    sources = [str(unpacked(written, tmp_path))]
    dynamodb = lab.client("dynamodb")

    assert applied.last_inventory(dynamodb, TABLE, "main") == applied.inventory_digest(sources)
    assert applied.pending(dynamodb, TABLE, "main", sources, collection=tmp_path) == ["release"]


def test_a_new_controller_fetches_every_file_of_the_secret(lab: Lab, tmp_path: Path) -> None:
    Controller(lab, tmp_path).step("fetch")

    files = (path for path in tmp_path.rglob("*") if path.is_file())
    fetched = {str(path.relative_to(tmp_path)): path.read_text() for path in files}
    assert fetched.keys() >= WORKING_COPY.keys()
    assert lost(json.loads(WORKING_COPY["stored.json"]), json.loads(fetched["stored.json"])) == {}
    assert lost(WORKING_COPY, fetched).keys() <= {"/stored.json"}


def test_a_working_copy_is_known_to_be_stored(lab: Lab, tmp_path: Path) -> None:
    assert not Controller(lab, unpacked(WORKING_COPY, tmp_path)).step("store")


def test_the_applications_logins_are_published_again_as_they_were(lab: Lab, tmp_path: Path) -> None:
    controller = Controller(lab, unpacked(WORKING_COPY, tmp_path))

    controller.step("publish", APP | {"has_parameter": True}, APP | {"name": "web", "rotates": True})

    for role in ("app", "web"):
        written = V0_4["secrets"][f"primacy/main/roles/{role}"]["SecretString"]
        assert lost(json.loads(written), controller.login(role)) == {}
    ((name, written),) = V0_4["parameters"].items()
    parameter = lab.client("ssm").get_parameter(Name=name, WithDecryption=True)["Parameter"]
    assert lost(json.loads(written["Value"]), json.loads(parameter["Value"])) == {}


def test_a_rotated_login_keeps_its_password_and_its_age(lab: Lab) -> None:
    current = Secret(lab.client("secretsmanager"), "primacy/main/roles/web").read()["AWSCURRENT"]

    assert (current.username, current.password, current.rotated_at) == ("web_b", "two", 1799180939)


def test_tagged_resources_keep_their_owner_and_their_users() -> None:
    assert OWNER.standing(V0_4["tags"]["own"]) is Standing.OURS
    assert OWNER.standing(V0_4["tags"]["shared"]) is Standing.SHARED
    assert OWNER.uses(V0_4["tags"]["shared"])


@each("directories", "physical migration")
def test_a_physical_migration_keeps_its_source(written: Any, tmp_path: Path) -> None:
    cluster: Any = SimpleNamespace(secrets_dir=unpacked(written, tmp_path))

    record = physical_record.read(cluster)

    assert physical_record.exists(cluster)
    assert physical_record.hosts(record) == ["pg1.example.org"]
    assert lost(record["agent"], SourcePart.model_validate(record["agent"]).model_dump()) == {}
    assert {physical_record.SETTINGS, physical_record.LOCALES} <= written.keys()


def test_a_pair_is_recorded_again_as_it_was(tmp_path: Path) -> None:
    ours, theirs = (
        shared_secrets.of_directory(unpacked(V0_4["directories"][f"{side} of a pair"], tmp_path / side))
        for side in ("writer", "standby")
    )
    written = json.loads(ours["pair.json"])
    request: Any = {"partner": {"cluster": "shop-dr", "region": "eu-west-1"}, "state": "writer"}

    plan = pairing.plan(written["own"], request, ours, pairing.Partner(theirs, {"members": []}))

    assert list(plan.files) == ["pair.json"]  # no password is taken over
    assert lost(written, json.loads(plan.files["pair.json"])) == {}


@each("directories", "writer of a pair")
def test_the_writers_hosted_zone_is_still_known(written: Any, lab: Lab, tmp_path: Path) -> None:
    zones = Zones(lab.client("route53"), lab.client("ec2"), OWNER, unpacked(written, tmp_path), None)

    assert lost(json.loads(written["writer-dns.json"]), zones.recorded) == {}


@each("files", "added-routes.json")
def test_the_routes_that_an_interrupted_refresh_remembered_are_kept(written: Any, tmp_path: Path) -> None:
    file = tmp_path / "added-routes.json"
    file.write_text(json.dumps(written))

    copy_routes.remember(tmp_path, [copy_routes.Route("another table", {})])

    assert json.loads(file.read_text())[1:] == written
