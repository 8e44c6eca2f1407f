"""Test Primacy's assumptions about EC2 and STS on a real account, with a temporary VPC and IAM role.

Usage: verify_account REGION ZONE IMAGE_OWNER IMAGE_NAME [NODE_TYPE]
Prints [{"behaviour", "as_assumed", "found", "means"}…]; `as_assumed` is null if it was not tried.
Leftovers of a killed run are removed first.
"""

from __future__ import annotations

import json
import signal
import sys

import boto3

from primacy.controller import images
from primacy.verify_account import iam_tokens
from primacy.verify_account.behaviours import look
from primacy.verify_account.stage import Stage


def main() -> None:
    region, zone, owner, image, *node_type = sys.argv[1:]
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # raises, so that the cleanup runs
    stage = Stage(boto3.client("ec2", region_name=region))
    stage.clear()
    try:
        graviton = any(images.architecture(stage.ec2, name) == "arm64" for name in node_type)
        instance_type = "t4g.nano" if graviton else "t3.nano"
        stage.build(zone, images.choose(stage.ec2, owner, image, instance_type), instance_type)
        found = look(stage)
    finally:
        stage.clear()
    json.dump(found + iam_tokens.look(boto3.Session(region_name=region)), sys.stdout)


if __name__ == "__main__":
    main()
