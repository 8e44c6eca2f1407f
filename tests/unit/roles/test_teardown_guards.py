"""What teardown.yml refuses, and what it deletes, beside a cluster whose name begins with ours."""

from __future__ import annotations

import json
from dataclasses import dataclass

import pytest
from ansible.module_utils.common.dict_transformations import camel_dict_to_snake_dict
from tests.support.plays import Play
from tests.unit.ec2_lab.api_lab import fresh_lab

from primacy.controller import aws
from primacy_base.common.ownership import CLUSTER, ROLE, tag_list, tags_from

pytestmark = pytest.mark.guard

# What may run before the last refusal.
HARMLESS = {
    *("assert", "debug", "set_fact", "require_node_program", "command", "long_work", "protection", "network"),
    *("ec2_instance_info", "ec2_vol_info", "ec2_vpc_nacl_info", "ec2_vpc_net_info"),
}
OLD_RELEASE = {"require_node_program": {"failed": True, "msg": "ReleaseMissing: db1"}}
BACKED_UP = {"rc": 0, "answer": {"name": "final"}}
NETWORK = {"cut_off": [], "kept": [], "left_by": []}


@dataclass
class Region:
    """The IDs of its resources, by name. It never changes: the modules that delete are only recorded."""

    ec2: object
    ids: dict[str, str]

    def described(self, call, listing, path, key):
        filters = [
            aws.where(name, *([values] if isinstance(values, str) else values))
            for name, values in call.arg("filters").items()
        ]
        pages = self.ec2.get_paginator(listing).paginate(Filters=filters)
        return [
            camel_dict_to_snake_dict(one) | {"id": one[key], "tags": tags_from(one.get("Tags"))}
            for one in pages.search(path)
        ]

    def names(self, ids):
        return sorted(name for name, one in self.ids.items() if one in ids)


@pytest.fixture(scope="module")
def region(tmp_path_factory):
    with fresh_lab(tmp_path_factory.mktemp("region")) as lab:
        ec2 = lab.client("ec2")
        ids = {"named vpc": lab.vpc, "subnet": lab.subnet}

        def add(name, resource_id, cluster, role=""):
            ids[name] = resource_id
            ec2.create_tags(Resources=[resource_id], Tags=tag_list({CLUSTER: cluster, ROLE: role}))

        def volume():
            return ec2.create_volume(AvailabilityZone="eu-central-1a", Size=1)["VolumeId"]

        for cluster in ("shop", "shop-eu"):
            add(f"{cluster} db1", lab.run("db1")[0], cluster, "db")
            add(f"{cluster} vpc", ec2.create_vpc(CidrBlock="10.1.0.0/16")["Vpc"]["VpcId"], cluster)
            for role in ("db", "db_next", "mon"):
                add(f"{cluster} {role} volume", volume(), cluster, role)
        add("shop spare", lab.run("spare")[0], "shop", "spare")
        add("namesake", lab.run("db1")[0], "shop", "app")  # the role ownership finds it foreign
        ids["untagged volume"] = volume()

        add("fence", ec2.create_network_acl(VpcId=lab.vpc)["NetworkAcl"]["NetworkAclId"], "shop")
        acls = ec2.describe_network_acls(Filters=[aws.where("association.subnet-id", lab.subnet)])
        (link,) = acls["NetworkAcls"][0]["Associations"]
        ec2.replace_network_acl_association(
            AssociationId=link["NetworkAclAssociationId"], NetworkAclId=ids["fence"]
        )
        yield Region(ec2, ids)


def teardown(region, *, nodes=("db1", "db2"), up=None, modules=None, status=None, **extra):
    def instances(call):
        if play.called("terminate_instances"):
            return {"instances": []}
        path = "Reservations[].Instances[]"
        return {"instances": region.described(call, "describe_instances", path, "InstanceId")}

    def volumes(call):
        deleted = [one.arg("id") for one in play.called("ec2_vol")]
        listed = region.described(call, "describe_volumes", "Volumes[]", "VolumeId")
        return {"volumes": [one for one in listed if one["id"] not in deleted]}

    def acls(call):
        listed = region.described(call, "describe_network_acls", "NetworkAcls[]", "NetworkAclId")
        return {"nacls": [{"subnets": [link["subnet_id"] for link in one["associations"]]} for one in listed]}

    def command(call):
        members = [{"name": "db1", "state": "streaming"}, {"name": "db2", "state": "running"}]
        return {"rc": 0, "stdout": json.dumps({"members": members} | (status or {}))}

    resources = [
        ("instance", region.ids["shop db1"], "ours"),
        ("instance", region.ids["namesake"], "foreign"),
        *((kind, "shop-db", "ours") for kind in ("IAM role", "instance profile")),
        *((kind, "shop-mon", "foreign") for kind in ("IAM role", "instance profile")),
        ("IAM role", "shop-backup-copy", "ours"),
        ("key pair", "shop", "ours"),
        ("key pair", "shop-eu", "foreign"),
    ]
    listed = [dict(zip(("kind", "name", "standing"), one, strict=True)) for one in resources]
    groups = {"db": nodes, "up": nodes if up is None else up}
    play = Play(
        groups,
        {
            "primacy_backup": True,
            "primacy_deletion_protection": False,
            "ansible_inventory_sources": ["aws_ec2.yml"],
        },
        {
            "ec2_instance_info": instances,
            "ec2_vol_info": volumes,
            "ec2_vpc_nacl_info": acls,
            "ec2_vpc_net_info": lambda call: {
                "vpcs": region.described(call, "describe_vpcs", "Vpcs[]", "VpcId")
            },
            "command": command,
            "long_work": BACKED_UP,
            "protection": {"result": {"problems": []}},
            "network": {"result": NETWORK},
            "ownership": {"result": {"resources": listed}},
            "cloudwatch": {"result": {"notes": []}},
            "backup_removal": {"result": {"notes": []}},
            "forget_cluster": {"result": {"table": "gone"}},
        }
        | (modules or {}),
        extra={"teardown_confirm": "shop"} | extra,
    )
    return play.run_playbook("teardown.yml")


def assert_refused(play, error):
    assert play.error == error
    assert {call.name for call in play.calls} <= HARMLESS
    assert {call.arg("step") for call in play.called("network")} <= {"cut-off"}


def final_backups(play):
    return [call.host for call in play.called("long_work") if "backup" in call.arg("argv")]


@pytest.fixture(scope="module")
def ordinary(region):
    play = teardown(region, teardown_data_volumes=[region.ids["shop db volume"]])
    assert play.error == ""
    return play


@pytest.mark.parametrize(
    ("case", "error"),
    [
        ({"teardown_confirm": ""}, "NotConfirmed"),
        ({"teardown_confirm": "sho"}, "NotConfirmed"),
        ({"teardown_confirm": "shop-eu"}, "NotConfirmed"),
        ({"primacy_deletion_protection": "true"}, "DeletionProtected"),
        (
            {"modules": {"protection": {"result": {"problems": ["DeletionProtected: db1"]}}}},
            "DeletionProtected",
        ),
        ({"nodes": ()}, "NodesNotListed"),
        ({"up": ()}, "NoLastSnapshot"),
        ({"status": {"members": [{"name": "db1", "state": "streaming"}]}}, "NoLastSnapshot"),
        ({"status": {"members": [{"name": f"db{n}", "state": "running"} for n in (1, 2)]}}, "NoLastSnapshot"),
        ({"modules": {"network": {"result": NETWORK | {"cut_off": ["the instance i-1"]}}}}, "EgressInUse"),
        ({"primacy_is_paired": True, "status": {"partner": {"state": "writer"}}}, "StillAttached"),
        (
            {
                "primacy_is_paired": True,
                "status": {"partner": {"state": "standby"}},
                "teardown_ends_pair": True,
            },
            "StillAttached",
        ),
    ],
)
def test_a_refusal_comes_before_any_deletion(region, case, error):
    assert_refused(teardown(region, **case), error)


@pytest.mark.parametrize("name", ["shop-eu db volume", "shop mon volume", "untagged volume"])
def test_only_the_clusters_data_volumes_may_be_named(region, name):
    named = [region.ids["shop db volume"], region.ids[name]]

    assert_refused(teardown(region, teardown_data_volumes=named), "NotADataVolume")


def test_a_retained_subnet_is_not_left_isolated(region):
    named = {"primacy_vpc_id": region.ids["named vpc"], "primacy_private_subnet_ids": [region.ids["subnet"]]}

    assert_refused(teardown(region, **named), "StillIsolated")


@pytest.mark.parametrize("is_dry", [False, True])
def test_a_primary_of_the_previous_release_is_refused_before_clients_are_locked_out(region, is_dry):
    play = teardown(region, modules=OLD_RELEASE, ansible_check_mode=is_dry)

    assert_refused(play, "ReleaseMissing")
    assert {call.args for call in play.called("command")} == {"failoverctl status --json"}


def test_the_previous_release_is_torn_down_without_a_final_backup(region):
    play = teardown(region, modules=OLD_RELEASE, teardown_final_snapshot=False)

    assert (play.error, len(play.called("terminate_instances"))) == ("", 1)


@pytest.mark.parametrize(
    ("shut_out_rc", "backup"),
    [(1, BACKED_UP), (0, {"rc": 1}), (0, {"rc": None}), (0, {"failed": True, "msg": "not started"})],
)
def test_nothing_is_deleted_without_a_complete_final_backup_and_clients_return(region, shut_out_rc, backup):
    def command(call):
        status = {"members": [{"name": "db2", "state": "running"}]}
        words = call.args if isinstance(call.args, str) else call.arg("argv")[-1]
        return {"rc": shut_out_rc if words == "shut-out" else 0, "stdout": json.dumps(status)}

    play = teardown(region, modules={"command": command, "long_work": backup})

    assert_refused(play, "NoLastSnapshot")
    assert [call.arg("argv")[-1] for call in play.called("command")[-2:]] == ["let-in", "let-in"]


def test_clients_are_locked_out_of_all_nodes_before_the_primary_takes_the_final_backup(ordinary):
    *_, first, second, backup = ordinary.called("command", "long_work")

    assert [(call.host, call.arg("argv")[-1]) for call in (first, second)] == [
        ("db1", "shut-out"),
        ("db2", "shut-out"),
    ]
    assert (backup.host, final_backups(ordinary)) == ("db2", ["db2"])


def test_only_our_instances_are_terminated(region, ordinary):
    (call,) = ordinary.called("terminate_instances")

    assert region.names(call.arg("request", "instance_ids")) == ["shop db1", "shop spare"]


def test_only_the_named_volume_is_deleted_and_the_lease_stays_with_the_other(region, ordinary):
    assert region.names([call.arg("id") for call in ordinary.called("ec2_vol")]) == ["shop db volume"]
    assert ordinary.called("forget_cluster") == []


def test_only_our_network_roles_and_key_pair_are_deleted(region, ordinary):
    steps = {(call.arg("step"), call.arg("request", "vpc_id")) for call in ordinary.called("network")}

    assert steps == {("cut-off", region.ids["shop vpc"]), ("remove", region.ids["shop vpc"])}
    assert [call.arg("name") for call in ordinary.called("iam_instance_profile")] == ["shop-db"]
    assert [call.arg("request", "names") for call in ordinary.called("delete_iam_roles")] == [["shop-db"]]
    assert [call.arg("name") for call in ordinary.called("ec2_key")] == ["shop"]


def test_the_network_program_is_told_what_the_inventory_names_and_must_keep(region):
    named = {"primacy_private_subnet_ids": ["subnet-1"], "primacy_public_subnet_ids": ["subnet-2"]}

    play = teardown(region, primacy_vpc_id="vpc-1", primacy_shared_route_table_ids=["rtb-1"], **named)

    told = {tuple(call.arg("request", "named")) for call in play.called("network")}
    assert (play.error, told) == ("", {("vpc-1", "subnet-1", "subnet-2", "rtb-1")})


def test_logs_and_secrets_stay_by_default(region):
    play = teardown(region, primacy_secrets="secrets-manager", primacy_backup_bucket="theirs")

    (cloudwatch,) = play.called("cloudwatch")
    assert (play.error, cloudwatch.arg("request", "delete_logs")) == ("", False)
    assert play.called("secret_store", "ec2_vol", "backup_removal", "forget_cluster", "partner") == []


def test_the_lease_goes_with_the_last_data_volume_and_every_program_is_told_our_name(region):
    named = [region.ids["shop db volume"], region.ids["shop db_next volume"]]
    case = {"primacy_secrets": "secrets-manager", "teardown_secrets": True, "primacy_backup_bucket": "create"}

    play = teardown(region, teardown_data_volumes=named, **case)

    programs = ("protection", "network", "cloudwatch", "backup_removal", "forget_cluster", "secret_store")
    told = {(call.name, call.arg("request", "cluster")) for call in play.called(*programs)}
    assert (play.error, told) == ("", {(program, "shop") for program in programs})


def test_a_dry_run_tells_the_programs_that_ignore_check_mode_to_change_nothing(region):
    named = [region.ids["shop db volume"], region.ids["shop db_next volume"]]

    play = teardown(region, teardown_data_volumes=named, ansible_check_mode=True)

    assert (play.error, final_backups(play), play.called("forget_cluster", "backup_removal")) == ("", [], [])
    told = play.called("network", "reader_balancer", "terminate_instances")
    assert {call.arg("request", "dry") for call in told} == {True}
    assert [call.arg("request", "dry") for call in play.called("delete_iam_roles")] == [True]


def test_volumes_and_network_stay_while_an_instance_is_left(region):
    left = {"instances": [{"instance_id": "i-1", "placement": {"availability_zone": "a"}}]}

    play = teardown(
        region,
        modules={"ec2_instance_info": left},
        teardown_data_volumes=[region.ids["shop db volume"]],
        teardown__termination_polls=2,
    )

    assert (play.error, play.called("ec2_vol", "delete_iam_roles", "forget_cluster")) == (
        "InstanceRemains",
        [],
    )
