"""Secrets Manager and Parameter Store keep AWS's limits, staging labels and permissions."""

from __future__ import annotations

from typing import Any

from tests.unit.ec2_lab.api_lab import Lab
from tests.unit.ec2_lab.test_api_monitoring import code
from tests.unit.ec2_lab.test_api_rights import Node, allow

FIRST, SECOND, THIRD = (letter * 32 for letter in "abc")


def a_key(lab: Lab) -> str:
    return str(lab.client("kms").create_key()["KeyMetadata"]["Arn"])


def with_a_secret(lab: Lab, **more: str) -> Any:
    client = lab.client("secretsmanager")
    client.create_secret(Name="s", SecretString="first", ClientRequestToken=FIRST, **more)
    return client


def test_the_current_label_moves_only_from_the_version_that_has_it(lab: Lab) -> None:
    client = with_a_secret(lab)
    for token in (SECOND, THIRD):
        client.put_secret_value(
            SecretId="s", SecretString=token, ClientRequestToken=token, VersionStages=["AWSPENDING"]
        )
    move = {"SecretId": "s", "VersionStage": "AWSCURRENT", "RemoveFromVersionId": FIRST}

    codes = [code(client.update_secret_version_stage, **move, MoveToVersionId=to) for to in (THIRD, SECOND)]

    assert codes == ["", "InvalidParameterException"]
    assert client.get_secret_value(SecretId="s")["SecretString"] == THIRD
    labels = client.describe_secret(SecretId="s")["VersionIdsToStages"]
    assert (labels[FIRST], sorted(labels[THIRD])) == (["AWSPREVIOUS"], ["AWSCURRENT", "AWSPENDING"])


def test_a_version_never_changes_and_size_and_number_are_limited(lab: Lab) -> None:
    put = with_a_secret(lab).put_secret_value

    again = [code(put, SecretId="s", SecretString=v, ClientRequestToken=FIRST) for v in ("first", "other")]
    sizes = [code(put, SecretId="s", SecretBinary=b"x" * size) for size in (65536, 65537)]
    many = [code(put, SecretId="s", SecretString="x") for _ in range(99)]

    assert (again, sizes) == (["", "ResourceExistsException"], ["", "ValidationException"])
    assert many == [""] * 98 + ["LimitExceededException"]


def test_a_deleted_secret_keeps_its_name_until_it_is_restored(lab: Lab) -> None:
    client = with_a_secret(lab)
    client.delete_secret(SecretId="s")

    assert code(client.create_secret, Name="s", SecretString="x") == "InvalidRequestException"
    assert code(client.put_secret_value, SecretId="s", SecretString="x") == "InvalidRequestException"
    client.restore_secret(SecretId="s")
    assert client.get_secret_value(SecretId="s")["SecretString"] == "first"


def test_a_disabled_key_refuses_reads_and_writes(lab: Lab) -> None:
    key, ssm = a_key(lab), lab.client("ssm")
    client = with_a_secret(lab, KmsKeyId=key)
    ssm.put_parameter(Name="/p", Value="x", Type="SecureString", KeyId=key)
    lab.client("kms").disable_key(KeyId=key.rpartition("/")[2])

    assert code(client.get_secret_value, SecretId="s") == "DecryptionFailure"
    assert code(client.put_secret_value, SecretId="s", SecretString="x") == "EncryptionFailure"
    assert code(ssm.get_parameter, Name="/p", WithDecryption=True) == "InvalidKeyId"


def test_a_host_needs_permissions_on_the_secret_and_on_its_key(lab: Lab) -> None:
    key, node = a_key(lab), Node(lab)
    with_a_secret(lab, KmsKeyId=key).create_secret(Name="s-2", SecretString="x")
    get = node.client("secretsmanager").get_secret_value
    node.may(allow("secretsmanager:GetSecretValue", Resource="arn:aws:secretsmanager:*:*:secret:s-??????"))
    assert code(get, SecretId="s") == "AccessDeniedException"

    through = {"StringEquals": {"kms:ViaService": "secretsmanager.eu-central-1.amazonaws.com"}}
    node.may(allow("kms:Decrypt", Resource=key, Condition=through), name="key")

    assert [code(get, SecretId=name) for name in ("s", "s-2")] == ["", "AccessDeniedException"]


def test_a_parameter_is_authorized_by_name_and_limited_by_its_tier(lab: Lab) -> None:
    node = Node(lab)
    node.may(allow("ssm:PutParameter", Resource="arn:aws:ssm:*:*:parameter/ours/*"))
    put = node.client("ssm").put_parameter
    asked = [("/ours/a", 4096, "Standard"), ("/ours/b", 4097, "Standard"), ("/theirs", 1, "Standard")]
    asked += [("/ours/c", 8192, "Intelligent-Tiering"), ("/ours/d", 8193, "Advanced")]

    codes = [code(put, Name=name, Value="x" * size, Tier=tier, Type="String") for name, size, tier in asked]

    assert codes == ["", "ValidationException", "AccessDeniedException", "", "ValidationException"]
