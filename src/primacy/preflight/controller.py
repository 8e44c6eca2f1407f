"""This machine: who it is to AWS, its clock, and the AWS CLI where hosts are reached by it."""

from __future__ import annotations

import re
import shutil
import subprocess
import time
from email.utils import parsedate_to_datetime
from typing import Any

from botocore.exceptions import ClientError, NoCredentialsError, PartialCredentialsError

from primacy.preflight.findings import Finding, Problem, Unknown

CLOCKS_APART_S = 5.0  # as `failoverctl doctor` has it; the controller dates the nodes' certificates
CLI_OLDEST = (2, 12, 0)  # the first with `ec2-instance-connect open-tunnel`
CLI_TIMEOUT_S = 20


def identity(sts: Any) -> list[Finding]:
    """Credentials that AWS knows, and a clock near AWS's."""
    asked = time.time()
    try:
        answer = sts.get_caller_identity()
    except (NoCredentialsError, PartialCredentialsError) as error:
        return [_no_credentials(str(error))]
    except ClientError as error:
        headers = error.response["ResponseMetadata"]["HTTPHeaders"]
        return _clock(headers, asked) or [_no_credentials(str(error))]
    return _clock(answer["ResponseMetadata"]["HTTPHeaders"], asked)


def _clock(headers: dict[str, str], asked: float) -> list[Finding]:
    """A Date header tells whole seconds, and anything between question and answer is fine."""
    if "date" not in headers:
        return [Unknown("this machine's clock", "the answer of AWS has no date")]
    theirs = parsedate_to_datetime(headers["date"]).timestamp()
    apart = max(asked - (theirs + 1), theirs - time.time(), 0.0)
    if apart <= CLOCKS_APART_S:
        return []
    return [
        Problem(
            "ClocksApart",
            "clock of this controller",
            f"{apart:.0f} s {'ahead of' if asked > theirs else 'behind'} AWS's",
            f"at most {CLOCKS_APART_S:g} s apart",
            "Let it be set by a time server: `timedatectl set-ntp true`. Certificates made here are"
            " dated by it.",
        )
    ]


def _no_credentials(why: str) -> Problem:
    return Problem(
        "CredentialsMissing",
        "this controller's AWS credentials",
        why,
        "credentials that AWS knows",
        "Name a profile (export AWS_PROFILE=NAME) or sign in (aws sso login), then try `aws sts"
        " get-caller-identity`.",
    )


def cli(ssh_arguments: str) -> list[Finding]:
    """Only where the inventory's ProxyCommand opens an EC2 Instance Connect tunnel."""
    if "ec2-instance-connect open-tunnel" not in ssh_arguments:
        return []
    if shutil.which("aws") is None:
        return [_cli("not installed")]
    try:
        said = subprocess.run(["aws", "--version"], capture_output=True, text=True, timeout=CLI_TIMEOUT_S)
    except (OSError, subprocess.TimeoutExpired) as error:
        return [Unknown("the AWS CLI", str(error))]
    version = re.search(r"aws-cli/(\d+)\.(\d+)\.(\d+)", said.stdout + said.stderr)
    if version is None:
        return [Unknown("the AWS CLI", f"`aws --version` says {(said.stdout + said.stderr).strip()!r}")]
    return [] if tuple(map(int, version.groups())) >= CLI_OLDEST else [_cli(version[0])]


def _cli(value: str) -> Problem:
    return Problem(
        "AwsCliTooOld",
        "the AWS CLI, by which ansible_ssh_common_args reaches the hosts",
        value,
        f"aws-cli {'.'.join(map(str, CLI_OLDEST))} or newer",
        "Install version 2 as the AWS CLI User Guide says (distributions and PyPI have older ones), or"
        " take the"
        " ProxyCommand out of the inventory where a VPN leads into the VPC.",
    )
