"""A frozen region starts again with its hosts, disks, API and S3, as copies that do not affect each other."""

import json
import os
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress

import pytest
from botocore.exceptions import BotoCoreError, ClientError

from ec2_lab.hosts.machines import device_node
from rehearsal.aws import client
from rehearsal.errors import BuildFailed
from rehearsal.lab import Lab
from rehearsal.waiting import wait_for
from tests.lab.fences import state
from tests.lab.labs import LAB, fresh_lab

pytestmark = pytest.mark.lab

NAME = f"Before_upgrade-{os.getpid()}.1"
ZONE = "eu-central-1a"
SOON_S = 120


def launch(lab, subnet, name):
    client(lab).run_instances(
        ClientToken=name,
        ImageId="ami-0d1ab0debaa000013",
        MinCount=1,
        MaxCount=1,
        SubnetId=subnet,
        BlockDeviceMappings=[{"DeviceName": "/dev/sdf", "Ebs": {"VolumeSize": 1, "Encrypted": True}}],
        TagSpecifications=[{"ResourceType": "instance", "Tags": [{"Key": "Name", "Value": name}]}],
    )
    wait_for(f"{name} to run", lambda: state(lab, name) == "running", SOON_S)


def data_device(lab, host):
    def attached():
        found = client(lab).describe_instances(InstanceIds=[lab.instance_id(host)])
        devices = found["Reservations"][0]["Instances"][0]["BlockDeviceMappings"]
        return next((d["Ebs"]["VolumeId"] for d in devices if d["DeviceName"] == "/dev/sdf"), None)

    return device_node(wait_for(f"the volume of {host}", attached, SOON_S))


def fill(lab):
    """A running and a stopped host, with a file, a volume, an object and an item that say `first`."""
    ec2 = client(lab)
    vpc = ec2.create_vpc(CidrBlock="10.0.0.0/16")["Vpc"]["VpcId"]
    subnet = ec2.create_subnet(VpcId=vpc, CidrBlock="10.0.11.0/24", AvailabilityZone=ZONE)["Subnet"]
    for name in ("db1", "spare"):
        launch(lab, subnet["SubnetId"], name)
    ec2.stop_instances(InstanceIds=[lab.instance_id("spare")], Force=True)
    client(lab, "s3").create_bucket(
        Bucket="kept", CreateBucketConfiguration={"LocationConstraint": ZONE[:-1]}
    )
    client(lab, "s3").put_bucket_versioning(Bucket="kept", VersioningConfiguration={"Status": "Enabled"})
    client(lab, "s3").put_object(Bucket="kept", Key="word", Body=b"an older version")
    client(lab, "dynamodb").create_table(
        TableName="kept",
        KeySchema=[{"AttributeName": "id", "KeyType": "HASH"}],
        AttributeDefinitions=[{"AttributeName": "id", "AttributeType": "S"}],
        BillingMode="PAY_PER_REQUEST",
    )
    write(lab, "first")


def write(lab, word):
    lab.execute("db1", "sh", "-c", f"printf {word} | tee /root/word >{data_device(lab, 'db1')}")
    client(lab, "s3").put_object(Bucket="kept", Key="word", Body=word.encode())
    client(lab, "dynamodb").put_item(TableName="kept", Item={"id": {"S": "1"}, "word": {"S": word}})


def read(lab):
    return {
        lab.execute("db1", "cat", "/root/word"),
        lab.execute("db1", "head", "-c5", data_device(lab, "db1")),
        client(lab, "s3").get_object(Bucket="kept", Key="word")["Body"].read().decode(),
        client(lab, "dynamodb").get_item(TableName="kept", Key={"id": {"S": "1"}})["Item"]["word"]["S"],
    }


def listed(lab):
    return [region["name"] for region in json.loads(lab.call("frozen", "list", "--json"))]


@pytest.fixture
def frozen():
    """Two labs that are not up, and the hosts of the region that is frozen as NAME."""
    one, other = Lab(f"{LAB}-one"), Lab(f"{LAB}-other")
    with ExitStack() as stack:
        stack.callback(other.down)
        stack.callback(one.call, "frozen", "delete", NAME, check=False)
        fill(stack.enter_context(fresh_lab(one.name)))
        wait_for("a stopped host", lambda: state(one, "spare") == "stopped", SOON_S)
        hosts = one.hosts()
        one.call("freeze", NAME)
        yield one, other, hosts


def test_two_copies_have_all_that_was_frozen_and_then_go_their_own_ways(frozen):
    one, other, hosts = frozen
    assert not one.is_up()

    with ThreadPoolExecutor() as both:
        list(both.map(lambda lab: lab.call("up", "--from", NAME), (one, other)))

    assert one.hosts() == other.hosts() == hosts
    assert read(one) == {"first"}
    s3 = client(one, "s3")
    assert len(s3.list_object_versions(Bucket="kept")["Versions"]) == 2
    with pytest.raises(s3.exceptions.BucketAlreadyOwnedByYou):
        s3.create_bucket(Bucket="kept", CreateBucketConfiguration={"LocationConstraint": ZONE[:-1]})
    write(one, "later")
    one.call("frozen", "delete", NAME)
    assert (read(one), read(other), NAME in listed(one)) == ({"later"}, {"first"}, False)
    client(other).start_instances(InstanceIds=[other.instance_id("spare")])
    wait_for("the stopped host to boot", lambda: other.running("spare"), SOON_S)
    assert state(one, "spare") == "stopped"


def test_neither_a_running_lab_nor_a_frozen_region_is_replaced(frozen):
    one, other, _ = frozen
    one.call("up", "--from", NAME)
    write(one, "later")

    for refused in (("up", "--from", NAME), ("freeze", NAME)):
        with pytest.raises(BuildFailed):
            one.call(*refused)

    other.call("up", "--from", NAME)
    assert (read(one), read(other)) == ({"later"}, {"first"})


def test_a_freeze_that_cannot_copy_the_disks_leaves_the_lab_running_and_no_region(frozen, tmp_path):
    one, _, hosts = frozen
    one.call("up", "--from", NAME)
    (tmp_path / "cp").write_text("#!/bin/sh\necho 'No space left on device' >&2; exit 1\n")
    (tmp_path / "cp").chmod(0o755)

    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PATH", str(tmp_path), prepend=":")
        with pytest.raises(BuildFailed):
            one.call("freeze", f"{NAME}-full")

    assert f"{NAME}-full" not in listed(one)
    assert (one.hosts(), read(one)) == (hosts, {"first"})


def test_a_copy_can_be_frozen_again_with_a_hung_volume_while_the_controller_writes(frozen):
    one, _, hosts = frozen
    one.call("up", "--from", NAME)
    one.call("frozen", "delete", NAME)
    device, s3 = data_device(one, "db1"), client(one, "s3")
    one.execute("db1", "sh", "-c", f"mkfs.ext4 -qF {device} && mount {device} /mnt && echo late >/root/late")
    one.fault("disk-hang", "db1")

    def overwrite():
        with suppress(BotoCoreError, ClientError):  # until the lab is gone
            for _ in range(100_000):
                s3.put_object(Bucket="busy", Key="word", Body=b"whole")

    s3.create_bucket(Bucket="busy", CreateBucketConfiguration={"LocationConstraint": ZONE[:-1]})
    with ThreadPoolExecutor(1) as controller:
        controller.submit(overwrite)
        wait_for("an object", lambda: s3.list_objects_v2(Bucket="busy")["KeyCount"] > 0, SOON_S)
        one.call("freeze", NAME)

    one.call("up", "--from", NAME)
    assert client(one, "s3").get_object(Bucket="busy", Key="word")["Body"].read() == b"whole"
    assert one.execute("db1", "cat", "/root/late") == "late\n"
    launch(one, client(one).describe_subnets()["Subnets"][0]["SubnetId"], "db1")
    assert one.hosts() == hosts, "its client token is known, so nothing was launched"
