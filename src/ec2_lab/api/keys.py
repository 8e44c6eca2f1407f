"""New KMS keys, and the keys of EBS volumes.

Simulated:
- [documented (it happens), assumed (the first two calls, within 5 s)] a new key is not there at once:
  NotFoundException <KMS developer guide: AWS KMS eventual consistency>
- [documented] an encrypted volume defaults to the AWS managed key `alias/aws/ebs` <EBS user guide: default
  KMS key for EBS encryption>
- [documented] a volume reports its key as an ARN, however the key was specified <EC2 API: Volume.KmsKeyId>
- [documented] a key for an unencrypted volume: InvalidParameterDependency <EC2 API: CreateVolume>
- [assumed (AWS checks later and removes the volume or instance)] a missing or disabled key fails at once
- [not simulated] key permissions, except kms:CreateGrant when an instance starts
- [not simulated] encryption itself: volume images are stored unencrypted
"""

from __future__ import annotations

import json
import re
import time
from typing import Any

from moto import backends as moto_backends

from ec2_lab.api import ACCOUNT, current_region
from ec2_lab.api.answers import Answer, Refused
from ec2_lab.api.calls import Call

_DEFAULT_ALIAS = "alias/aws/ebs"
_KEY = re.compile(r"^((?:BlockDeviceMapping\.\d+\.Ebs\.)?)KmsKeyId$")


class NewKeys:
    """Hides each new key from the first calls that name it. Use under the lock."""

    def __init__(self) -> None:
        self.hidden_calls, self.hidden_s = 2, 5.0
        self._created: dict[str, tuple[float, int]] = {}  # by ID: when, and the calls since

    def check(self, call: Call) -> None:
        key_id = str(call.json_body.get("KeyId") or call.json_body.get("TargetKeyId")).rpartition("/")[2]
        if call.service == "kms" and key_id in self._created:
            since, calls = self._created.pop(key_id)
            if calls < self.hidden_calls and time.monotonic() - since < self.hidden_s:
                self._created[key_id] = since, calls + 1
                arn = f"arn:aws:kms:{current_region()}:{ACCOUNT}:key/{key_id}"
                raise Refused("NotFoundException", f"Key '{arn}' does not exist")

    def note(self, call: Call, answer: Answer) -> None:
        if (call.service, call.action) == ("kms", "CreateKey") and answer.succeeded:
            self._created[json.loads(answer.body)["KeyMetadata"]["KeyId"]] = time.monotonic(), 0


def key_is_usable(call: Call, _backend: Any) -> None:
    """Validate the KMS keys in RunInstances or CreateVolume. Raises Refused."""
    for parameter, name in sorted(call.params.items()):
        found = _KEY.match(parameter)
        if found is None:
            continue
        if call.params.get(f"{found[1]}Encrypted", "false").lower() != "true":
            raise Refused(
                "InvalidParameterDependency",
                "The parameter KmsKeyId requires the parameter Encrypted to be set.",
            )
        key = find_key(name)
        if key is None:
            raise Refused("InvalidKmsKey.NotFound", f"The KMS key '{name}' does not exist.")
        if key.key_state != "Enabled":
            raise Refused(
                "InvalidKmsKey.InvalidState", f"The KMS key {key.arn} is {key.key_state}, not Enabled."
            )


def name_by_arn(backend: Any) -> None:
    """Replace each encrypted volume's key ID with its ARN, and mark the default key as AWS managed."""
    for volume in backend.volumes.values():
        if volume.encrypted and (key := find_key(volume.kms_key_id or _DEFAULT_ALIAS)):
            volume.kms_key_id = key.arn
            if _DEFAULT_ALIAS in key.aliases:
                key.key_manager = "AWS"


def find_key(name: str) -> Any | None:
    """Find a key by ID, alias or the ARN of either; None if it does not exist."""
    kms: Any = moto_backends.get_backend("kms")[ACCOUNT][current_region()]
    alias = kms.get_alias_name(name)
    if alias.startswith("alias/"):
        return kms.keys.get(kms.get_key_id_from_alias(alias))  # creates AWS managed keys on first use
    return kms.keys.get(kms.get_key_id(name))
