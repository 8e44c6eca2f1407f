"""Preflight names what is wrong with a backup copy, a network ID or an instance type."""

import pytest

from primacy_base.inventory import preflight

KEY_HERE = "arn:aws:kms:eu-central-1:123456789012:key/a"
KEY_THERE = "arn:aws:kms:eu-west-1:123456789012:key/b"
COPY = {
    "copy_region": "eu-west-1",
    "cluster": "shop",
    "region": "eu-central-1",
    "bucket": "create",
    "kms_key": "",
    "copy_kms_key": "",
}


@pytest.mark.parametrize(
    "changed", [{}, {"kms_key": KEY_HERE, "copy_kms_key": KEY_THERE}, {"cluster": "c" * 27}]
)
def test_a_backup_copy_that_can_work_is_accepted(changed: dict[str, str]) -> None:
    assert preflight.backup_copy_problem(**COPY | changed) == ""


@pytest.mark.parametrize(
    ("changed", "named"),
    [
        ({"copy_region": "eu-central-1"}, "other than eu-central-1"),
        ({"copy_region": "eu-west-1a"}, "other than eu-central-1"),
        ({"bucket": "mine"}, "primacy_backup_bucket"),
        ({"cluster": "c" * 28}, "63"),
        ({"kms_key": KEY_HERE}, "set primacy_backup_copy_kms_key"),
        ({"kms_key": KEY_HERE, "copy_kms_key": KEY_HERE}, "set primacy_backup_copy_kms_key"),
        ({"copy_kms_key": KEY_THERE}, "set primacy_backup_kms_key"),
    ],
)
def test_a_backup_copy_that_cannot_work_is_refused_by_its_cause(changed: dict[str, str], named: str) -> None:
    assert named in preflight.backup_copy_problem(**COPY | changed)


OWNERS_KEY = "arn:aws:kms:eu-west-1:210987654321:key/k"


@pytest.mark.parametrize(
    ("changed", "named"),
    [
        ({}, ""),
        ({"account": 210987654321}, ""),
        ({"kms_key": KEY_HERE, "copy_kms_key": OWNERS_KEY}, ""),
        ({"copy_bucket": ""}, "primacy_backup_copy_bucket"),
        ({"copy_bucket": "s3://vault"}, "primacy_backup_copy_bucket"),
        ({"account": ""}, "primacy_backup_copy_account"),
        ({"account": 0o12345670123}, "primacy_backup_copy_account"),
        ({"region": "eu-west-1a"}, "primacy_backup_copy_region"),
        ({"bucket": "mine"}, "primacy_backup_copy_bucket"),
        ({"kms_key": KEY_HERE}, "primacy_backup_kms_key"),
        ({"kms_key": KEY_HERE, "copy_kms_key": KEY_THERE}, "primacy_backup_kms_key"),
        ({"copy_kms_key": OWNERS_KEY}, "primacy_backup_kms_key"),
    ],
)
def test_a_copy_in_another_account_is_refused_by_the_setting_that_cannot_work(changed, named) -> None:
    copy = {"copy_bucket": "vault", "account": "210987654321", "region": "eu-west-1", "copy_kms_key": ""}

    problem = preflight.account_copy_problem(**copy | {"bucket": "create", "kms_key": ""} | changed)

    assert problem.partition(" ")[0] == named


def test_a_copy_that_is_not_set_up_is_answered_with_both_settings() -> None:
    problem = preflight.account_copy_problem(
        "", account="", region="", bucket="", kms_key="", copy_kms_key=""
    )

    assert all(f"primacy_backup_copy_{name}" in problem for name in ("bucket", "account"))


def test_each_network_id_comes_with_its_setting_and_prefix() -> None:
    ids = preflight.network_ids("vpc-1", private=["subnet-2"], public=[3], route_tables=["rtb-4"])

    assert [tuple(one.values()) for one in ids] == [
        ("primacy_vpc_id", "vpc", "vpc-1"),
        ("primacy_private_subnet_ids", "subnet", "subnet-2"),
        ("primacy_public_subnet_ids", "subnet", "3"),
        ("primacy_shared_route_table_ids", "rtb", "rtb-4"),
    ]
    assert preflight.network_ids("", private=[], public=[], route_tables=[]) == []


def test_only_a_host_whose_role_has_another_type_is_reported() -> None:
    hostvars = {
        "db1": {"primacy_role": "db", "ec2_instance_type": "m7i.large"},
        "db2": {"primacy_role": "db", "ec2_instance_type": "t3.small"},
        "pool1": {"primacy_role": "pool", "ec2_instance_type": "t3.small"},
    }

    assert preflight.differing_instance_types(list(hostvars), hostvars, {"db": "m7i.large"}) == [
        "db2 is t3.small, the inventory says m7i.large"
    ]


def test_a_node_without_its_own_replay_delay_has_the_shared_one() -> None:
    hostvars = {"db1": {"postgresql_replay_delay_min": 0}, "db2": {}}

    assert preflight.replay_delays(["db1", "db2", "db3"], hostvars, 5) == {"db1": 0, "db2": 5, "db3": 5}
