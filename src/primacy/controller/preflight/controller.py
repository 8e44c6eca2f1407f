"""Checks the controller: its AWS credentials, its clock, and the AWS CLI if SSH tunnels through it."""

from __future__ import annotations

import re
import shutil
import subprocess
import time
from email.utils import parsedate_to_datetime
from typing import TYPE_CHECKING

from botocore.exceptions import ClientError, NoCredentialsError, PartialCredentialsError

from primacy.controller.preflight.findings import Finding, Problem, Unknown

if TYPE_CHECKING:
    from mypy_boto3_sts import STSClient

CLOCKS_APART_S = 5.0  # same limit as `failoverctl doctor`; the controller dates the nodes' certificates
CLI_OLDEST = (2, 12, 0)  # the first with `ec2-instance-connect open-tunnel`
CLI_TIMEOUT_S = 20


def identity(sts: STSClient) -> list[Finding]:
    """Check that AWS accepts the credentials, and that the clock is close to AWS's."""
    sent_at = time.time()
    try:
        answer = sts.get_caller_identity()
    except (NoCredentialsError, PartialCredentialsError) as error:
        return [_no_credentials(str(error))]
    except ClientError as error:
        headers = error.response["ResponseMetadata"]["HTTPHeaders"]
        return _clock(headers, sent_at) or [_no_credentials(str(error))]
    return _clock(answer["ResponseMetadata"]["HTTPHeaders"], sent_at)


def _clock(headers: dict[str, str], sent_at: float) -> list[Finding]:
    """Compare the clock with the Date header, allowing for its one-second resolution and the round trip."""
    if "date" not in headers:
        return [Unknown("the controller's clock", "the response from AWS has no Date header")]
    theirs = parsedate_to_datetime(headers["date"]).timestamp()
    apart = max(sent_at - (theirs + 1), theirs - time.time(), 0.0)
    if apart <= CLOCKS_APART_S:
        return []
    return [
        Problem(
            "ClocksApart",
            "clock of this controller",
            f"{apart:.0f} s {'ahead of' if sent_at > theirs else 'behind'} AWS's",
            f"at most {CLOCKS_APART_S:g} s apart",
            "Enable NTP: `timedatectl set-ntp true`. This clock dates the nodes' certificates.",
        )
    ]


def _no_credentials(why: str) -> Problem:
    return Problem(
        "CredentialsMissing",
        "this controller's AWS credentials",
        why,
        "valid credentials",
        "Set AWS_PROFILE=NAME or run `aws sso login`, then test with `aws sts get-caller-identity`.",
    )


def cli(ssh_arguments: str) -> list[Finding]:
    """Check the AWS CLI's version if the inventory's ProxyCommand opens an EC2 Instance Connect tunnel."""
    if "ec2-instance-connect open-tunnel" not in ssh_arguments:
        return []
    if shutil.which("aws") is None:
        return [_cli("not installed")]
    try:
        process = subprocess.run(["aws", "--version"], capture_output=True, text=True, timeout=CLI_TIMEOUT_S)
    except (OSError, subprocess.TimeoutExpired) as error:
        return [Unknown("the AWS CLI", str(error))]
    version = re.search(r"aws-cli/(\d+)\.(\d+)\.(\d+)", process.stdout + process.stderr)
    if version is None:
        return [
            Unknown("the AWS CLI", f"`aws --version` printed {(process.stdout + process.stderr).strip()!r}")
        ]
    return [] if tuple(map(int, version.groups())) >= CLI_OLDEST else [_cli(version[0])]


def _cli(value: str) -> Problem:
    return Problem(
        "AwsCliTooOld",
        "the AWS CLI, which ansible_ssh_common_args uses to reach the hosts",
        value,
        f"aws-cli {'.'.join(map(str, CLI_OLDEST))} or newer",
        "Install version 2 as the AWS CLI User Guide describes (distributions and PyPI have older ones)."
        " If you reach the VPC through a VPN, remove the ProxyCommand from the inventory instead.",
    )
