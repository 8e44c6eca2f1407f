"""The rules of Secrets Manager and Parameter Store that moto lacks. Use under the lock.

Simulated:
- [documented] a secret's value has at most 65,536 bytes, and its name only letters, digits and `/_+=.@-`
  <Secrets Manager user guide: quotas; Secrets Manager API: CreateSecret>
- [documented] a staging label is on one version at a time. Moving it needs `RemoveFromVersionId` of the
  version that has it, else InvalidParameterException. AWSPREVIOUS follows AWSCURRENT, and other labels stay
  <Secrets Manager API: UpdateSecretVersionStage>
- [documented] PutSecretValue takes its labels from other versions, and a first version is always AWSCURRENT.
  Repeated with the same token it changes nothing, or with another value fails with ResourceExistsException
  <Secrets Manager API: PutSecretValue>
- [documented] a secret has at most 20 staging labels <Secrets Manager user guide: quotas>
- [documented (rule), assumed (exact number)] beyond 100 versions, those without a label are removed once they
  are a day old; until then LimitExceededException <Secrets Manager API: PutSecretValue>
- [documented] a deleted secret keeps its name, and can only be described, restored or deleted for good:
  InvalidRequestException <Secrets Manager API: DeleteSecret>
- [documented] an unusable KMS key: DecryptionFailure or EncryptionFailure, in Parameter Store InvalidKeyId
  <Secrets Manager API: GetSecretValue, PutSecretValue; Systems Manager API: GetParameter>
- [documented] a parameter has at most 4,096 bytes, or 8,192 in the advanced tier, which Intelligent-Tiering
  chooses when needed and which it cannot leave <Systems Manager user guide: parameter tiers>
- [documented] PutParameter takes either tags or Overwrite <Systems Manager API: PutParameter>
- [not simulated] eventual consistency, the end of a recovery window, and the delay of a forced deletion
"""

from __future__ import annotations

import base64
import re
import time
import uuid
from typing import Any

from ec2_lab.api.answers import Answer, Refused, json_answer
from ec2_lab.api.calls import Call
from ec2_lab.api.secrets import encryption, resources

CURRENT = "AWSCURRENT"
PREVIOUS = "AWSPREVIOUS"
SECRET_BYTES_MAX = 65536
LABELS_MAX = 20
VERSIONS_MAX = 100
PARAMETER_BYTES_MAX = {"Standard": 4096, "Advanced": 8192}
_WHILE_DELETED = ("DescribeSecret", "RestoreSecret", "DeleteSecret", "ListSecretVersionIds")


def answer(call: Call) -> Answer | None:
    """Answer the call or raise Refused; None leaves it to moto."""
    if call.service == "ssm":
        _check_parameters(call)
    if call.service != "secretsmanager":
        return None
    request = call.json_body
    secret = resources.secret_of(call)
    _check_secret(call, secret)
    if secret and call.action == "PutSecretValue":
        return _put(secret, request)
    if secret and call.action == "UpdateSecretVersionStage":
        return _move(secret, request)
    return None


def _check_secret(call: Call, secret: Any) -> None:
    request = call.json_body
    size = len(request.get("SecretString", "").encode()) + len(
        base64.b64decode(request.get("SecretBinary", ""))
    )
    if size > SECRET_BYTES_MAX:
        raise Refused(
            "ValidationException", f"Member must have length less than or equal to {SECRET_BYTES_MAX}"
        )
    if call.action == "CreateSecret" and not re.fullmatch(
        r"[A-Za-z0-9/_+=.@-]{1,512}", request.get("Name", "")
    ):
        raise Refused("ValidationException", "Invalid name. Must contain alphanumeric characters or -/_+=.@")
    if secret and secret.is_deleted() and call.action not in _WHILE_DELETED:
        raise Refused("InvalidRequestException", "The secret with this name is scheduled for deletion.")
    key = request.get("KmsKeyId") or getattr(secret, "kms_key_id", None)
    about = {"SecretARN": resources.secret_arn(call)}
    if call.action == "GetSecretValue":
        encryption.use(call, key, ("Decrypt",), about, "DecryptionFailure")
    elif size or "KmsKeyId" in request:
        encryption.use(call, key, ("GenerateDataKey", "Decrypt"), about, "EncryptionFailure")


def _put(secret: Any, request: dict[str, Any]) -> Answer:
    given = {
        "secret_string": request.get("SecretString"),
        "secret_binary": base64.b64decode(request.get("SecretBinary", "")),
    }
    value = {name: content for name, content in given.items() if content}
    version_id = request.get("ClientRequestToken") or str(uuid.uuid4())
    if len(value) != 1:
        raise Refused("InvalidRequestException", "You must provide either SecretString or SecretBinary.")
    if version_id not in secret.versions:
        labels = {*request.get("VersionStages", [CURRENT]), *([] if _holder(secret, CURRENT) else [CURRENT])}
        _check_labels(secret, labels)
        _make_room(secret)
        version: dict[str, Any] = {
            "createdate": int(time.time()),
            "version_id": version_id,
            "version_stages": [],
        }
        secret.versions[version_id] = version | value
        for label in sorted(labels):
            _attach(secret, label, version_id)
    elif not value.items() <= secret.versions[version_id].items():
        raise Refused("ResourceExistsException", "You can't modify an existing version.")
    stages = secret.versions[version_id]["version_stages"]
    return json_answer(
        {"ARN": secret.arn, "Name": secret.name, "VersionId": version_id, "VersionStages": stages}
    )


def _move(secret: Any, request: dict[str, Any]) -> Answer:
    label, source, target = map(request.get, ("VersionStage", "RemoveFromVersionId", "MoveToVersionId"))
    holder = _holder(secret, str(label))
    if target and target not in secret.versions:
        raise Refused("ResourceNotFoundException", f"Secrets Manager can't find the version {target}.")
    if source != holder and (source or target != holder):
        raise Refused(
            "InvalidParameterException",
            f"Staging label {label} is currently attached to version {holder}, so you must explicitly "
            "reference that version in RemoveFromVersionId.",
        )
    if label == CURRENT and not target:
        raise Refused("InvalidParameterException", "You can only move AWSCURRENT to another version.")
    _check_labels(secret, {str(label)})
    _attach(secret, str(label), target)
    return json_answer({"ARN": secret.arn, "Name": secret.name})


def _holder(secret: Any, label: str) -> str | None:
    return next((name for name, one in secret.versions.items() if label in one["version_stages"]), None)


def _attach(secret: Any, label: str, version_id: str | None) -> None:
    holder = _holder(secret, label)
    if holder == version_id:
        return
    if holder:
        secret.versions[holder]["version_stages"].remove(label)
    if version_id:
        secret.versions[version_id]["version_stages"].append(label)
    if label == CURRENT:
        secret.set_default_version_id(version_id)
        _attach(secret, PREVIOUS, holder)
    secret.last_changed_date = int(time.time())


def _check_labels(secret: Any, more: set[str]) -> None:
    if len(more.union(*(one["version_stages"] for one in secret.versions.values()))) > LABELS_MAX:
        raise Refused("LimitExceededException", f"A secret can have at most {LABELS_MAX} staging labels.")


def _make_room(secret: Any) -> None:
    for name, one in list(secret.versions.items()):
        outdated = not one["version_stages"] and one["createdate"] < time.time() - 86400
        if outdated and len(secret.versions) >= VERSIONS_MAX:
            del secret.versions[name]
    if len(secret.versions) >= VERSIONS_MAX:
        raise Refused("LimitExceededException", "You exceeded the maximum number of versions of this secret.")


def _check_parameters(call: Call) -> None:
    request = call.json_body
    if request.get("Overwrite") and request.get("Tags"):
        raise Refused("ValidationException", "Invalid request: tags and overwrite can't be used together.")
    if call.action != "PutParameter" and not request.get("WithDecryption"):
        return
    for name in resources.parameter_names(call):
        old = resources.backend("ssm").get_parameter(name)
        key = getattr(old, "keyid", None)
        about = {"PARAMETER_ARN": resources.parameter_arn(name)}
        action = "Decrypt"
        if call.action == "PutParameter":
            action = "GenerateDataKey" if _tier(request, old) == "Advanced" else "Encrypt"
        encryption.use(call, request.get("KeyId") or key, (action,), about, "InvalidKeyId")


def _tier(request: dict[str, Any], old: Any) -> str:
    """Return the tier that the parameter gets. Raises Refused if the value does not fit it."""
    size = len(request.get("Value", "").encode())
    tier = str(request.get("Tier", "Standard"))
    was_advanced = old is not None and old.tier == "Advanced"
    if tier == "Intelligent-Tiering":
        tier = "Advanced" if was_advanced or size > PARAMETER_BYTES_MAX["Standard"] else "Standard"
    if was_advanced and tier != "Advanced":
        raise Refused("ValidationException", "You can't downgrade a parameter to the standard tier.")
    if size > PARAMETER_BYTES_MAX[tier]:
        limit = PARAMETER_BYTES_MAX[tier]
        raise Refused("ValidationException", f"{tier} tier parameters support at most {limit} characters.")
    return tier
