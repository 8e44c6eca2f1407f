"""Gives an IAM role an inline policy for as long as an ansible-playbook process runs.

It takes a `Request` as JSON, prints GRANTED or an error, and closes its output. The policy has an expiry that
is renewed, so it also ends if the controller is lost. plugins/action/temporary_policy.py starts it.
"""

from __future__ import annotations

import contextlib
import json
import os
import signal
import sys
import time
from dataclasses import dataclass
from typing import TYPE_CHECKING

from primacy.controller import aws
from primacy_base.common import processes
from primacy_base.common.errors import Failure
from primacy_base.common.policy_expiry import expiring
from primacy_base.common.wait import wait_until

if TYPE_CHECKING:
    from mypy_boto3_iam import IAMClient

GRANTED = "granted"
TTL_S = 3600.0
RENEW_S = 300.0
POLL_S = 0.25


@dataclass(frozen=True, slots=True)
class Request:
    region: str
    role: str
    name: str
    document: str
    process: str  # processes.name of ansible-playbook


def grant(iam: IAMClient, request: Request) -> None:
    document = expiring(request.document, time.time() + TTL_S)
    iam.put_role_policy(RoleName=request.role, PolicyName=request.name, PolicyDocument=document)


def keep(iam: IAMClient, request: Request, renew_s: float = RENEW_S) -> None:
    """Renew the policy until the run ends, unless the run has deleted it."""
    while not wait_until(lambda: not processes.is_running(request.process), renew_s, POLL_S):
        with contextlib.suppress(*aws.ERRORS):
            iam.get_role_policy(RoleName=request.role, PolicyName=request.name)  # raises if it is gone
            grant(iam, request)


def main() -> None:
    request = Request(**json.loads(sys.argv[1]))
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    iam = aws.client("iam", request.region)

    try:
        with aws.failing_as("AwsCallFailed", f"allow iam:PutRolePolicy on the role {request.role}."):
            grant(iam, request)
        print(GRANTED, flush=True)

        for stream in (sys.stdout, sys.stderr):
            os.dup2(os.open(os.devnull, os.O_WRONLY), stream.fileno())  # ends the caller's read
        keep(iam, request)
    except Failure as failure:
        sys.exit(str(failure))
    finally:
        with contextlib.suppress(*aws.ERRORS):  # it is gone, or it expires
            iam.delete_role_policy(RoleName=request.role, PolicyName=request.name)


if __name__ == "__main__":
    main()
