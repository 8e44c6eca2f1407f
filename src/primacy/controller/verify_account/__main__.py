"""Test Primacy's assumptions about EC2 and STS on a real account, with a temporary VPC and IAM role.

Returns [{"behaviour", "as_assumed", "found", "means"}…]; `as_assumed` is null if it was not tried.
Leftovers of a killed run are removed first.
"""

from __future__ import annotations

import signal
import sys
from typing import Any

from primacy.common.errors import Failure
from primacy.common.ownership import Owner
from primacy.controller import aws, images, program
from primacy.controller.preflight.__main__ import TO_VERIFY_ACCOUNT, missing_packages
from primacy.controller.verify_account.behaviours import run_tests
from primacy.controller.verify_account.stage import Stage


def main(**request: Any) -> list[dict[str, object]]:
    for problem in missing_packages(TO_VERIFY_ACCOUNT):
        message = "{object}: {value}. Nothing was created.".format_map(problem)
        raise Failure("PackageMissing", message, problem["remedy"])
    from primacy.controller.verify_account import iam_tokens  # imports PyJWT

    client, image = aws.clients(aws.session(request["region"])), request["image"]
    tags = Owner.from_environment("", request["region"]).custom_tags
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # raises, so that the cleanup runs
    stage = Stage(client("ec2"), tags)
    stage.clear()
    try:
        graviton = images.architecture(stage.ec2, request["node_type"]) == "arm64"
        instance_type = "t4g.nano" if graviton else "t3.nano"
        image_id = image["id"] or images.choose(stage.ec2, image["owner"], image["name"], instance_type)
        stage.build(request["zone"], image_id, instance_type)
        found = run_tests(stage)
    finally:
        stage.clear()
    return found + iam_tokens.run_tests(client, tags, request["iam_path"], request["iam_boundary"])


if __name__ == "__main__":
    program.run(main)
