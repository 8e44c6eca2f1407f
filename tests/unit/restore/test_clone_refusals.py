"""`primacy clone` deletes only a proven copy, after a yes, and once the new restore is known to work."""

from __future__ import annotations

import json
from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace

import pytest
import yaml
from click.testing import CliRunner
from tests.unit.ec2_lab.api_lab import IMAGE, fresh_lab

from primacy.cli.commands import clone
from primacy.controller import aws, copies, copy_routes, plan_restore
from primacy_base.common.errors import Failure
from primacy_base.common.ownership import CLUSTER, tag_list
from primacy_base.inventory.copies import TAG

pytestmark = pytest.mark.guard

REGION = "eu-central-1"
SOURCE = {"primacy_cluster": "shop", "primacy_region": REGION, "primacy_backup": True, clone.GIB: 8}
SOURCE |= {"primacy_backup_bucket": "backups", "primacy_azs": ["a"]}
ROUTE = copy_routes.Route("private", {"DestinationCidrBlock": "10.9.0.0/16", "TransitGatewayId": "tgw-1"})


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    with fresh_lab(tmp_path_factory.mktemp("lab")) as lab:
        yield lab


@pytest.fixture(scope="module")
def ec2(lab):
    return lab.client("ec2")


def tagged(kind, cluster, role, source):
    tags = {CLUSTER: cluster, "primacy:role": role} | ({TAG: source} if source else {})
    return {"ResourceType": kind, "Tags": tag_list(tags)}


def add_volume(ec2, cluster, source="shop", role="db"):
    tags = [tagged("volume", cluster, role, source)]
    return ec2.create_volume(AvailabilityZone=f"{REGION}a", Size=1, TagSpecifications=tags)["VolumeId"]


def add_node(lab, ec2, cluster, source="shop", role="db", volume_role="db"):
    """Launch an instance, and return its data volume, which is tagged like its root volume."""
    (node,) = ec2.run_instances(
        ImageId=IMAGE,
        MinCount=1,
        MaxCount=1,
        SubnetId=lab.subnet,
        BlockDeviceMappings=[
            {"DeviceName": "/dev/sdf", "Ebs": {"VolumeSize": 1, "DeleteOnTermination": False}}
        ],
        TagSpecifications=[
            tagged("instance", cluster, role, source),
            tagged("volume", cluster, volume_role, "shop"),
        ],
    )["Instances"]
    lab.until_state(node["InstanceId"], "running")
    (node,) = aws.instances(ec2, InstanceIds=[node["InstanceId"]])
    return next(d["Ebs"]["VolumeId"] for d in node["BlockDeviceMappings"] if d["DeviceName"] == "/dev/sdf")


def test_the_data_volumes_of_a_copy_are_those_of_its_own_nodes(lab, ec2):
    own = [add_node(lab, ec2, "qa"), add_volume(ec2, "qa", role="db_retired")]
    add_node(lab, ec2, "qa", source="", role="nat", volume_role="nat")
    add_volume(ec2, "qa-2")

    assert copies.data_volumes(ec2, "qa", "shop") == sorted(own)
    with pytest.raises(Failure, match="NotACopy"):
        copies.data_volumes(ec2, "qa", "billing")


@pytest.mark.parametrize("what", ["node", "next", "attached", "detached"])
def test_one_node_or_volume_without_the_proof_is_enough_to_refuse(lab, ec2, what):
    add_volume(ec2, what)
    if what == "detached":
        add_volume(ec2, what, source="")
    elif what == "attached":
        add_node(lab, ec2, what, volume_role="")
    else:
        add_node(lab, ec2, what, source="", role="db" if what == "node" else "db_next")

    with pytest.raises(Failure, match="NotACopy"):
        copies.data_volumes(ec2, what, "shop")


@dataclass
class Inventories:
    """The source shop and its copy staging, whose variables are given instead of rendered by Ansible."""

    place: Path
    copy: dict
    refusal: str = ""
    played: list = field(default_factory=list)

    def clone(self, *words):
        """Run the command, and return the name of its error."""
        source = SimpleNamespace(name="shop", region=REGION, sources=[str(self.place / "shop")])
        source.secrets_dir = self.place / "shop/.secrets"
        source.nodes = [SimpleNamespace(generation=2)]
        done = CliRunner().invoke(clone.clone, words, obj=source, standalone_mode=False)
        assert isinstance(done.exception, Failure | None), done.exception
        return done.exception.name if done.exception else ""

    def files(self):
        return {str(path.relative_to(self.place)) for path in self.place.rglob("*") if path.is_file()}


@pytest.fixture
def inventories(ec2, tmp_path, monkeypatch):
    for name in ("shop", "staging"):
        for file in (".secrets/system-identifier", ".secrets/generations/2", ".secrets/ca.crt"):
            (tmp_path / name / file).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name / file).touch()
        (tmp_path / name / "group_vars/all").mkdir(parents=True)
    (tmp_path / "shop/group_vars/all/cluster.yml").write_text(yaml.safe_dump(SOURCE))
    (tmp_path / "mask.sql").write_text("select 1")
    copy = SOURCE | {"primacy_cluster": "staging", "primacy_copy_of": "shop"}
    copy |= {"primacy_secrets_dir": f"{tmp_path}/staging/.secrets", "restore_masking": {"app": "../mask.sql"}}
    given = Inventories(tmp_path, copy)

    def rendered(sources, _names):
        return dict(SOURCE if sources[0].endswith("shop") else given.copy)

    def play(name, sources, _option, variables, **_):
        given.played.append((name, Path(*sources).name, json.loads(variables)))

    def preview(*_, **__):
        return {"refused": given.refusal, "answer": {"summary": "", "target": {"time": "planned"}}}

    monkeypatch.setattr(clone, "_rendered", rendered)
    monkeypatch.setattr(clone, "play", play)
    monkeypatch.setattr(clone, "_largest_volume_gib", lambda _: 8)
    monkeypatch.setattr(plan_restore, "main", preview)
    monkeypatch.setattr(aws, "client", lambda *_: ec2)
    return given


def test_a_refresh_deletes_the_copys_data_and_nothing_of_the_source(inventories, ec2):
    volume = add_volume(ec2, "staging")
    add_volume(ec2, "shop", source="")
    before = inventories.files()

    assert inventories.clone("staging", "--refresh", "--yes", "--to", "2 hours ago") == ""

    teardown, restore = inventories.played
    assert (teardown[:2], restore[:2]) == (("teardown", "staging"), ("restore", "staging"))
    assert teardown[2] == {
        "teardown_confirm": "staging",
        "teardown_data_volumes": [volume],
        "teardown_final_snapshot": False,
        "teardown_secrets": False,
    }
    assert [restore[2][f"restore_{name}"] for name in ("cluster", "generation", "to")] == [
        "shop",
        2,
        "planned",
    ]
    assert before - inventories.files() == {
        "staging/.secrets/system-identifier",
        "staging/.secrets/generations/2",
    }


@pytest.mark.parametrize(
    ("words", "copy", "error"),
    [
        ("staging", {}, "RestoreRefused"),
        ("staging --yes", {}, "RestoreRefused"),
        ("staging --refresh", {}, "NotConfirmed"),
        ("staging --refresh --yes --inventory-only", {}, ""),
        ("shop --refresh --yes", {}, "BadArgument"),
        ("../shop --refresh --yes", {}, "BadArgument"),
        ("absent --refresh --yes", {}, "NotACopy"),
        ("staging --refresh --yes", {"primacy_copy_of": "billing"}, "NotACopy"),
        ("staging --refresh --yes", {"primacy_cluster": "billing"}, "NotACopy"),
        ("staging --refresh --yes", {"restore_masking": {"app": "lost.sql"}}, "BadArgument"),
    ],
)
def test_without_all_conditions_nothing_is_deleted_or_restored(inventories, words, copy, error):
    inventories.copy |= copy
    before = inventories.files()

    assert inventories.clone(*words.split()) == error

    assert (inventories.played, inventories.files()) == ([], before)


def test_a_copy_stays_if_its_next_restore_would_fail(inventories):
    inventories.refusal = "there is no backup yet"
    assert inventories.clone("staging", "--refresh", "--yes") == "RestoreRefused"

    inventories.refusal = ""
    (inventories.place / "mask.sql").write_text("select 1", encoding="utf-16")
    assert inventories.clone("staging", "--refresh", "--yes") == "BadArgument"
    assert inventories.played == []


def test_an_inventory_that_calls_a_real_cluster_a_copy_deletes_nothing(inventories, ec2):
    add_volume(ec2, "billing", source="")
    inventories.copy["primacy_cluster"] = "billing"

    error = inventories.clone("billing", "--directory", f"{inventories.place}/staging", "--refresh", "--yes")

    assert (error, inventories.played) == ("NotACopy", [])


def test_a_first_clone_deletes_nothing_and_records_its_masking(inventories):
    assert inventories.clone("new", "--yes", "--mask", f"app={inventories.place}/mask.sql") == ""

    assert [played[:2] for played in inventories.played] == [("restore", "new")]
    variables = inventories.place / "new/group_vars/all"
    assert yaml.safe_load((variables / "masking.yml").read_text()) == {
        "restore_masking": {"app": "../mask.sql"}
    }
    assert yaml.safe_load((variables / "cluster.yml").read_text())["primacy_copy_of"] == "shop"


def test_a_value_that_no_plain_file_has_stays_out_of_the_copy(inventories, monkeypatch):
    monkeypatch.setitem(SOURCE, "postgresql_settings", {"app.stripe": "FROM-VAULT"})
    assert inventories.clone("new") == ""

    monkeypatch.setitem(SOURCE, "primacy_kms_key", "FROM-VAULT")
    assert (inventories.clone("other"), len(inventories.played)) == ("NotConfigured", 1)
    assert not any("FROM-VAULT" in path.read_text() for path in inventories.place.rglob("*.yml"))


def test_another_script_is_added_to_those_of_the_copy(inventories):
    inventories.clone("staging", "--refresh", "--yes", "--mask", f"crm={inventories.place}/mask.sql")

    written = yaml.safe_load((inventories.place / "staging" / clone.MASKING).read_text())
    assert written == {"restore_masking": {"app": "../mask.sql", "crm": "../mask.sql"}}


def test_added_routes_are_recorded_before_the_teardown(inventories, monkeypatch):
    def failing_play(*_, **__):
        raise clone.Failure("PlaybookFailed", "the teardown broke off")

    monkeypatch.setattr(copy_routes, "added", lambda *_: [ROUTE])
    monkeypatch.setattr(clone, "play", failing_play)
    before = inventories.files()

    assert inventories.clone("staging", "--refresh", "--yes") == "PlaybookFailed"

    assert inventories.files() == before | {f"staging/.secrets/{copy_routes.FILE}"}
