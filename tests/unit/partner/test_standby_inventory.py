"""`primacy init --standby-of` writes a pair that needs no edits, or changes nothing."""

from __future__ import annotations

import shutil
from ipaddress import IPv4Address, IPv4Network
from pathlib import Path
from typing import Any

import pytest
import yaml
from click.testing import CliRunner, Result
from tests.unit.ec2_lab.api_lab import Lab

from primacy.cli.cluster import inventory_files
from primacy.cli.commands.init import editing
from primacy.cli.console import hints
from primacy.cli.main import main
from primacy_base.inventory import aliases, definitions, partner, standby

SHOP = Path("inventory/shop")
DR = Path("inventory/dr")
SETTINGS = "group_vars/all/cluster.yml"
FIRST = "init shop --region eu-central-1 --zones eu-central-1a,eu-central-1b --alerts a@example.com"
SECOND = "init dr --standby-of inventory/shop --region eu-west-1"
OFFLINE = f"{SECOND} --zones eu-west-1a,eu-west-1b"
OWN = """
# Ours.
postgresql_version: 16   # the vendor needs it
postgresql_extensions:
  - pg_trgm  # search

# About the roles.
postgresql_roles: [{name: a, password: "{{ vault_a }}"}]"""


def typed(line: str) -> Result:
    return CliRunner().invoke(main, line, catch_exceptions=False)


def tree() -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in Path("inventory").rglob("*") if path.is_file()}


def append(text: str, file: str = SETTINGS) -> None:
    with (SHOP / file).open("a") as opened:
        opened.write(text)


def plainly(sources: list[str], names: list[str], *_: object) -> dict[str, Any]:
    """Stand in for Ansible, which takes a second for each reading."""
    found: dict[str, Any] = {}
    for path, _entity, _ in definitions.variables_paths(sources):
        found |= yaml.safe_load(path.read_text())
    found["primacy_secrets_dir"] = str(Path(sources[0], ".secrets").resolve())
    return aliases.current({name: found[name] for name in aliases.both_names(names) if name in found})


@pytest.fixture(autouse=True)
def _place(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("PRIMACY_SECRETS_DIR", raising=False)


@pytest.fixture
def _first(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(inventory_files, "variables", plainly)
    typed(FIRST)


@pytest.mark.slow
def test_ansible_reads_two_clusters_that_name_each_other_and_their_secrets(lab: Lab) -> None:
    lab.client("ec2", region="eu-west-1").create_vpc(CidrBlock="10.1.0.0/16")
    lab.client("ec2", region="eu-central-1").create_vpc(CidrBlock="10.2.0.0/16")
    typed(f"{FIRST} --development")
    append(OWN)
    (SHOP / ".secrets").mkdir()
    (SHOP / ".secrets/ca.key").write_text("key")
    before = (SHOP / SETTINGS).read_text()

    done = typed(SECOND)

    assert done.exit_code == 0, done.output
    names = ["primacy_partner", "primacy_witness_region", *standby.READ]
    shop, dr = (inventory_files.variables([str(place)], names) for place in (SHOP, DR))
    for one, other in ((shop, dr), (dr, shop)):
        partner.check(one)
        named = one["primacy_partner"]
        assert (named["cluster"], named["region"]) == (other["primacy_cluster"], other["primacy_region"])
        assert Path(named["secrets_dir"]).resolve() == Path(other["primacy_secrets_dir"]).resolve()
        assert (named["first"], one["primacy_witness_region"]) == ("shop", "eu-north-1")
    assert dr["primacy_vpc_cidr"] == "10.3.0.0/16"
    assert dr["primacy_vip_writer"] != shop["primacy_vip_writer"]
    assert (SHOP / SETTINGS).read_text().startswith(before)
    assert OWN in (DR / SETTINGS).read_text()
    assert not (DR / ".secrets").exists()
    assert (hints.partner([str(SHOP)]), hints.partner([str(DR)])) == ((str(DR),), (str(SHOP),))


@pytest.mark.usefixtures("_first")
def test_nothing_of_the_first_region_is_copied_in_silence() -> None:
    own = {
        "primacy_kms_key": "arn:aws:kms:eu-central-1:123456789012:key/a",
        "primacy_backup_bucket": "ours",
        "primacy_backup_copy_region": "eu-west-1",
        "primacy_vpc_id": "vpc-0123456789",
        "primacy_iam_prefix": "db",
        "postgresql_adopt_host": "db1",
        "primacy_writer_dns": {"name": "a.internal", "vpc_ids": ["vpc-aaaaaaaa"]},
        "primacy_endpoints": [{"name": "writer", "vip": "172.16.52.1", "port": 5432}],
        "primacy_s3_kms_keys": ["arn:aws:kms:eu-central-1:123456789012:key/b"],
    }
    (SHOP / "group_vars/all/own.yml").write_text(yaml.safe_dump(own))

    done = typed(OFFLINE)

    dr = plainly([str(DR)], [*own, *standby.READ, "primacy_partner"])
    assert own.keys() - dr.keys() == {
        *("primacy_backup_bucket", "primacy_vpc_id", "primacy_iam_prefix", "postgresql_adopt_host")
    }
    assert (dr["primacy_kms_key"], dr["primacy_backup_copy_region"]) == ("create", "eu-central-1")
    assert dr["primacy_writer_dns"]["vpc_ids"] == ["eu-central-1/vpc-aaaaaaaa"]
    assert dr["primacy_endpoints"][0]["vip"] == dr["primacy_vip_writer"]
    assert IPv4Address(dr["primacy_vip_reader"]) not in IPv4Network("172.16.52.0/28")
    assert "secrets_dir" not in dr["primacy_partner"]  # they are in Secrets Manager
    assert all(name in done.stderr for name in ("primacy_backup_bucket", "primacy_s3_kms_keys"))


@pytest.mark.usefixtures("_first")
@pytest.mark.parametrize(
    ("line", "setting", "why"),
    [
        (OFFLINE.replace("west", "central"), "", "is in eu-central-1 too"),
        (OFFLINE.replace("init dr", "init shop"), "", "both clusters"),
        (OFFLINE.replace("init dr", f"init {'d' * 40}"), "", "too long"),
        ("init dr --standby-of inventory/shop", "", "--region is missing"),
        (f"{OFFLINE} --cidr 10.0.128.0/20", "", "overlaps"),
        (f"{OFFLINE} --witness-region eu-west-1", "", "not a third region"),
        (f"{OFFLINE} --directory inventory/shop/dr", "", "as part of"),
        (f"{OFFLINE} --directory inventory", "", "already exists"),
        (f"{OFFLINE} --pooler pgpool", "", "is copied"),
        (OFFLINE, "primacy_partner: {cluster: x, region: us-east-1}", "already has the partner x"),
        (OFFLINE, "primacy_ha_stack: pacemaker", "Pacemaker"),
        (OFFLINE, "postgresql_version: 13", "PostgreSQL 13"),
        (OFFLINE, "primacy_egress: endpoints", "witness"),
        (OFFLINE, "postgresql_settings: {max_wal_senders: 3}", "too few"),
        (OFFLINE, '{"primacy_vpc_id": "vpc-0123456789"}', "would keep"),
        (f"{OFFLINE} --dry-run", "", "primacy_witness_region: eu-north-1"),
    ],
)
def test_what_cannot_work_changes_nothing(line: str, setting: str, why: str) -> None:
    append(setting or "{}", "group_vars/all/own.yml")
    before = tree()

    done = typed(line)

    assert why in done.output
    assert (tree(), bool(done.exit_code)) == (before, "--dry-run" not in line)


@pytest.mark.usefixtures("_first")
def test_a_repetition_completes_an_interrupted_run_and_keeps_edits() -> None:
    shutil.copy(SHOP / SETTINGS, "before")
    typed(f"{OFFLINE} --witness-region eu-west-3")
    (DR / "group_vars/all/own.yml").write_text("primacy_mode: async")
    complete = tree()
    shutil.copy("before", SHOP / SETTINGS)

    assert [(typed(OFFLINE).exit_code, tree()) for _ in range(2)] == [(0, complete)] * 2


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("a: 1  # why\nb: 2\n", "a: x  # why\n"),
        ("b:\n- 1\n# inner\n- 2\n\n# of a\na: >-\n  1\n  2\n\n# end\n", "\n# of a\na: x\n\n# end\n"),
        ("a:\nc: !vault |\n  123\n", "a: x\nc: !vault |\n  123\n"),
        ("---\r\n  a: [1,\r\n    2]\r\n...\r\n", "---\r\n  a: x\r\n...\r\n"),
        ("$ANSIBLE_VAULT;1.1;AES256\n3132\n", "$ANSIBLE_VAULT;1.1;AES256\n3132\n"),
    ],
)
def test_an_edit_leaves_the_other_lines_alone(text: str, expected: str) -> None:
    assert editing.edited(text, {"a": "x"}, ["b"]) == expected


@pytest.mark.parametrize("text", ["a: 1", "---\n  a: 1\n...\n", "a: 1\r\n"])
def test_added_settings_are_read_with_the_others(text: str) -> None:
    assert yaml.safe_load(editing.extended(text, {"b": "{{ c }}"}, "Why.")) == {"a": 1, "b": "{{ c }}"}


@pytest.mark.parametrize(
    ("first", "second", "witness"),
    [
        ("eu-north-1", "eu-west-3", "eu-central-1"),
        ("sa-east-1", "us-east-2", "us-west-2"),
        ("us-gov-west-1", "us-gov-east-1", ""),
    ],
)
def test_the_witness_is_in_a_third_region_of_the_partition(first: str, second: str, witness: str) -> None:
    assert standby.witness_region(first, second) == witness


@pytest.mark.usefixtures("_first")
@pytest.mark.parametrize(("region", "is_written"), [("eu-west-1", True), ("eu-central-1", False)])
def test_a_topic_must_be_in_the_standby_clusters_region(region: str, is_written: bool) -> None:
    done = typed(f"{OFFLINE} --alerts arn:aws:sns:{region}:123456789012:db")

    assert (done.exit_code == 0, DR.exists()) == (is_written, is_written)
