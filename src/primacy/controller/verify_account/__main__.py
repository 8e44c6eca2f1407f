"""Test Primacy's assumptions about EC2 and STS on a real account, with a temporary VPC and IAM role.

Usage: verify_account REGION ZONE IMAGE_OWNER IMAGE_NAME [NODE_TYPE [IMAGE_ID IAM_PATH BOUNDARY]]
Prints [{"behaviour", "as_assumed", "found", "means"}…]; `as_assumed` is null if it was not tried.
Leftovers of a killed run are removed first.
"""

from __future__ import annotations

import json
import signal
import sys

import boto3

from primacy.common.ownership import Owner
from primacy.controller import images
from primacy.controller.preflight.__main__ import TO_VERIFY_ACCOUNT, missing_packages
from primacy.controller.verify_account.behaviours import look
from primacy.controller.verify_account.stage import Stage


def main() -> None:
    for problem in missing_packages(TO_VERIFY_ACCOUNT):
        sys.exit("{error}: {object}: {value}. Nothing was created. HINT: {remedy}".format_map(problem))
    from primacy.controller.verify_account import iam_tokens  # imports PyJWT

    region, zone, owner, image, *more = sys.argv[1:]
    node_type, image_id, iam_path, boundary = (*more, *("t3.nano", "", "/", "")[len(more) :])
    tags = Owner.from_environment("", region).custom_tags
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # raises, so that the cleanup runs
    stage = Stage(boto3.client("ec2", region_name=region), tags)
    stage.clear()
    try:
        graviton = images.architecture(stage.ec2, node_type) == "arm64"
        instance_type = "t4g.nano" if graviton else "t3.nano"
        stage.build(zone, image_id or images.choose(stage.ec2, owner, image, instance_type), instance_type)
        found = look(stage)
    finally:
        stage.clear()
    found += iam_tokens.look(boto3.Session(region_name=region), tags, iam_path, boundary)
    json.dump(found, sys.stdout)


if __name__ == "__main__":
    main()
