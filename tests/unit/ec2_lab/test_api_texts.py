"""The API refuses the names and descriptions that AWS refuses, and Primacy's own are not among them."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest
import yaml
from botocore.exceptions import ClientError
from tests.unit.ec2_lab.api_lab import Lab
from tests.unit.ec2_lab.test_api_endpoints import DOCUMENT
from tests.unit.roles.region import ROOT

TEMPLATE = '{"Resources": {"Topic": {"Type": "AWS::SNS::Topic"}}}'


def group(lab: Lab, name: str = "db", description: str = "db") -> Any:
    return lab.client("ec2").create_security_group(GroupName=name, Description=description, VpcId=lab.vpc)


def rule(lab: Lab, description: str) -> None:
    source = {"CidrIp": "10.0.0.0/16", "Description": description}
    group_id = group(lab, name=f"db-{len(description)}")["GroupId"]
    lab.client("ec2").authorize_security_group_ingress(
        GroupId=group_id, IpPermissions=[{"IpProtocol": "-1", "IpRanges": [source]}]
    )


def role(lab: Lab, name: str = "db", **more: Any) -> None:
    lab.client("iam").create_role(RoleName=name, AssumeRolePolicyDocument=DOCUMENT, **more)


def stack(lab: Lab, name: str) -> None:
    lab.client("cloudformation").create_stack(StackName=name, TemplateBody=TEMPLATE)


def secret(lab: Lab, name: str) -> None:
    lab.client("secretsmanager").create_secret(Name=name, SecretString="x")


def key(lab: Lab, description: str) -> None:
    lab.client("kms").create_key(Description=description)


INVALID, VALIDATION = "InvalidParameterValue", "ValidationError"
# A call, a text that AWS refuses, a similar one that it accepts, and the error's code.
CASES = {
    "group name": (group, "sg-db", "sg.db", INVALID),
    "group description": (lambda lab, text: group(lab, description=text), "EC2's API", "EC2 [API]!", INVALID),
    "long description": (lambda lab, text: group(lab, description=text), "x" * 256, "x" * 255, INVALID),
    "rule description": (rule, "Zürich", "Zuerich", INVALID),
    "role name": (role, "shop db", "shop+db", VALIDATION),
    "long role name": (role, "x" * 65, "x" * 64, VALIDATION),
    "role description": (lambda lab, text: role(lab, Description=text), "db → s3", "Zürich's", VALIDATION),
    "stack name": (stack, "my_leases", "my-leases", VALIDATION),
    "secret name": (secret, "primacy/a b", "primacy/a@b", "ValidationException"),
    "key description": (key, "x" * 8193, "x" * 8192, "ValidationException"),
}


@pytest.mark.slow
@pytest.mark.parametrize(("call", "bad", "good", "code"), CASES.values(), ids=CASES)
def test_a_text_outside_the_character_set_or_length_is_refused(
    lab: Lab, call: Callable[[Lab, str], object], bad: str, good: str, code: str
) -> None:
    with pytest.raises(ClientError) as refused:
        call(lab, bad)

    assert refused.value.response["Error"]["Code"] == code
    call(lab, good)


@pytest.mark.slow
def test_a_tag_may_have_the_letters_of_any_script(lab: Lab) -> None:
    role(lab, Tags=[{"Key": "Größe 2", "Value": "東京"}])


def test_the_description_of_every_security_group_is_accepted_also_of_those_rarely_built(lab: Lab) -> None:
    variables = yaml.safe_load((ROOT / "roles/provision/vars/main/security_groups.yml").read_text())
    lists = [value for value in variables.values() if isinstance(value, list)]
    groups = [one for each in lists for one in each if isinstance(one, dict) and "description" in one]

    assert "api" in {one["name"] for one in groups}
    for one in groups:
        group(lab, f"shop-{one['name']}", one["description"])
