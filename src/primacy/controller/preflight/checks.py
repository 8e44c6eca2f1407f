"""Runs all checks concurrently in one process, since each Ansible task would import boto3 again."""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any, cast

import boto3
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

from primacy.controller.preflight import (
    backups,
    caller,
    controller,
    governance,
    instances,
    network,
    permissions,
)
from primacy.controller.preflight.connect_endpoint import ConnectEndpoint
from primacy.controller.preflight.findings import Finding, Problem, Unknown
from primacy.controller.preflight.shared_network import SharedNetwork

CALL_TIMEOUT_S = 8
SERVICES = ("ec2", "iam", "service-quotas", "sts")


def look(wish: dict[str, Any]) -> dict[str, object]:
    """Run the checks for `wish`, the request from roles/preflight/tasks/account.yml."""
    config = Config(
        connect_timeout=CALL_TIMEOUT_S,
        read_timeout=CALL_TIMEOUT_S,
        retries={"total_max_attempts": 2, "mode": "standard"},
    )
    session = boto3.session.Session(region_name=wish["region"])
    # Created before the threads start: session.client is not thread-safe.
    clients = {name: session.client(cast(Any, name), config=config) for name in SERVICES}
    told = _asked("the caller", lambda: controller.identity(clients["sts"]))
    told += _asked("the AWS CLI", lambda: controller.cli(wish["ssh_arguments"]))
    if any(isinstance(one, Problem) and one.error == "CredentialsMissing" for one in told):
        return _shown(told)
    bucket = None
    if wish.get("backup"):
        account = clients["sts"].get_caller_identity()["Account"]
        bucket = backups.Bucket(session.client("s3", config=config), wish, account)
    there = instances.Instances(clients["ec2"], wish)
    endpoint = ConnectEndpoint(clients["ec2"], wish)

    def rights() -> list[Finding]:
        wanted = permissions.wanted(
            wish,
            cluster=there.is_new(),
            bucket=bool(bucket and bucket.is_to_be_made()),
            connect_endpoint=endpoint.is_to_be_made(),
        )
        return caller.rights(clients, wish, wanted)

    looks: dict[str, Callable[[], list[Finding]]] = {
        "DNS, endpoints and rules": SharedNetwork(clients["ec2"], clients["service-quotas"], wish).look,
        "the VPC": network.Named(clients["ec2"], wish, there.interfaces()).look,
        "the image": there.image,
        "the nodes' architecture": there.architecture,
        "the instance types": there.offerings,
        "the nodes' instance type": there.nvme,
        "the managed policies": lambda: governance.policies(clients["iam"], wish),
        "the security groups": lambda: governance.security_groups(clients["ec2"], wish, there.vpcs()),
        "the vCPU quota": lambda: there.quota(clients["service-quotas"]),
        "the caller's permissions": rights,
        "the Instance Connect Endpoint": lambda: endpoint.look(new=there.is_new()),
    }
    if bucket:
        looks["the backup bucket"] = bucket.look
    with ThreadPoolExecutor(len(looks)) as threads:
        for found in threads.map(lambda item: _asked(*item), looks.items()):
            told += found
    return _shown(told)


def _asked(about: str, look: Callable[[], list[Finding]]) -> list[Finding]:
    try:
        return look()
    except (ClientError, BotoCoreError) as error:
        return [Unknown(about, str(error))]


def _shown(told: list[Finding]) -> dict[str, object]:
    return {
        "problems": [one.fields() for one in told if isinstance(one, Problem)],
        "unknown": [one.fields() for one in told if isinstance(one, Unknown)],
    }
