"""The controller's programs work with a laptop's AWS profiles, or say how to make them work.

Method: real programs with their own AWS configuration, against the lab's API.
"""

from __future__ import annotations

import hashlib
import json
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.unit.roles.region import PlayFailed, Region, empty_region

pytestmark = pytest.mark.slow

LOGIN = "arn:aws:iam::123456789012:user/ann"
CONFIG = f"""
[profile keys]
aws_access_key_id = AKIACONTROLLER
aws_secret_access_key = not-a-secret

[profile login]
login_session = {LOGIN}

[profile admin]
role_arn = arn:aws:iam::123456789012:role/admin
mfa_serial = arn:aws:iam::123456789012:mfa/ann
source_profile = keys

[profile chained]
role_arn = arn:aws:iam::123456789012:role/dba
source_profile = admin

[profile role]
role_arn = arn:aws:iam::123456789012:role/dba
source_profile = keys

[profile process]
credential_process = echo '{{"Version": 1, "AccessKeyId": "AKIACONTROLLER", "SecretAccessKey": "unused"}}'
"""
TAKE_THE_LOCK = """
- hosts: localhost
  gather_facts: false
  tasks:
    - primacy.primacy.playbook_lock: {state: held, region: eu-central-1, table: primacy, cluster: shop}
"""
PREVIEW = """
import json
from primacy.controller import aws, diff

with diff.until_first_change("VPC", aws.default_session().events):
    ec2 = aws.client("ec2", "eu-central-1")
    ec2.describe_vpcs()
    ec2.create_vpc(CidrBlock="10.9.0.0/16")
print(json.dumps(diff.take()))
"""


class Laptop(Region):
    """Has the profiles above, and no keys in its environment."""

    selected: dict[str, str]

    def environment(self) -> dict[str, str]:
        keys = ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")
        kept = {name: value for name, value in super().environment().items() if name not in keys}
        files = {"AWS_CONFIG_FILE": str(self.place / "config"), "AWS_LOGIN_CACHE_DIRECTORY": str(self.place)}
        return kept | files | self.selected

    def reads_volumes(self, **selected: str) -> subprocess.CompletedProcess[str]:
        self.selected = selected
        return subprocess.run(
            [sys.executable, "-m", "primacy.controller.data_volumes"],
            input=json.dumps({"region": "eu-central-1", "step": "size", "cluster": "shop"}),
            env=self.environment(),
            capture_output=True,
            text=True,
            start_new_session=True,  # so that a prompt cannot reach the developer's terminal
        )


@pytest.fixture
def laptop(tmp_path: Path) -> Iterator[Laptop]:
    (tmp_path / "config").write_text(CONFIG)
    with empty_region(tmp_path) as region:
        yield Laptop(region.lab, tmp_path)


def test_a_profile_of_aws_login_works(laptop: Laptop) -> None:
    access = {"accessKeyId": "AKIACONTROLLER", "secretAccessKey": "not-a-secret", "sessionToken": "token"}
    access |= {"accountId": "123456789012", "expiresAt": "2999-01-01T00:00:00Z"}
    cached = {"accessToken": access, "refreshToken": "unused", "dpopKey": "unused", "clientId": "unused"}
    (laptop.place / f"{hashlib.sha256(LOGIN.encode()).hexdigest()}.json").write_text(json.dumps(cached))

    done = laptop.reads_volumes(AWS_PROFILE="login")

    assert (done.returncode, done.stdout) == (0, "0"), done.stderr


@pytest.mark.parametrize("profile", ["admin", "chained"])
def test_a_profile_that_asks_for_an_mfa_code_is_refused_with_the_remedy(laptop: Laptop, profile: str) -> None:
    done = laptop.reads_volumes(AWS_PROFILE=profile)

    assert done.stderr.startswith("ProfileNeedsMfa: the AWS profile 'admin'")
    assert f"credential_process = aws configure export-credentials --profile {profile}`" in done.stderr
    assert laptop.asked("AssumeRole", "DescribeInstances") == []


@pytest.mark.parametrize(
    "selected",
    [
        {"AWS_PROFILE": "process"},
        {
            "AWS_PROFILE": "admin",
            "AWS_ACCESS_KEY_ID": "AKIACONTROLLER",
            "AWS_SECRET_ACCESS_KEY": "not-a-secret",
        },
    ],
    ids=["credential_process", "exported keys"],
)
def test_credentials_that_need_no_code_work(laptop: Laptop, selected: dict[str, str]) -> None:
    done = laptop.reads_volumes(**selected)

    assert (done.returncode, done.stdout) == (0, "0"), done.stderr


def test_a_command_without_a_terminal_gives_the_same_remedy(laptop: Laptop) -> None:
    laptop.selected = {"AWS_PROFILE": "admin"}
    argv = [Path(sys.executable).with_name("primacy"), "list", "--region", "eu-central-1"]

    done = subprocess.run(
        argv, env=laptop.environment(), input="", capture_output=True, text=True, start_new_session=True
    )

    assert (done.returncode, "ProfileNeedsMfa" in done.stderr, "Traceback" in done.stderr) == (1, True, False)


@pytest.mark.playbook
def test_a_playbook_names_the_profile_and_does_not_advise_to_skip_the_lock(laptop: Laptop) -> None:
    laptop.selected = {"AWS_PROFILE": "admin"}
    (laptop.place / "lock.yml").write_text(TAKE_THE_LOCK)

    with pytest.raises(PlayFailed, match="ProfileNeedsMfa") as failed:
        laptop.run(laptop.place / "lock.yml")

    assert "check_lock_is_optional" not in str(failed.value)


def policy_of(statement: object) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": [statement]})


def test_a_preview_does_not_take_assuming_the_profiles_role_for_a_change(laptop: Laptop) -> None:
    iam = laptop.lab.client("iam")
    trust = {"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": "123456789012"}}
    iam.create_role(RoleName="dba", AssumeRolePolicyDocument=policy_of(trust))
    allowed = {"Effect": "Allow", "Action": "ec2:*", "Resource": "*"}
    iam.put_role_policy(RoleName="dba", PolicyName="ec2", PolicyDocument=policy_of(allowed))
    laptop.selected = {"AWS_PROFILE": "role"}
    before = laptop.asked("CreateVpc")

    printed = subprocess.check_output([sys.executable, "-c", PREVIEW], env=laptop.environment())

    (change,) = json.loads(printed)["diff"]
    assert change["after"]["state"].endswith("CreateVpc")
    assert laptop.asked("CreateVpc") == before
