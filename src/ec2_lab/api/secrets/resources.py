"""Map a call to Secrets Manager or Parameter Store to the resources on which it is authorized.

Simulated:
- [documented] a secret is authorized by its ARN, which ends in a hyphen and six random characters, so
  `NAME-??????` matches it and `NAME` does not <Secrets Manager user guide: identity-based policies>
- [assumed] a secret that does not exist is authorized as if it did: a caller with the permission gets
  ResourceNotFoundException, any other AccessDeniedException
- [documented] the condition keys `secretsmanager:VersionStage` and `aws:ResourceTag` <Service Authorization
  Reference: Secrets Manager>
- [documented] a parameter is authorized by ARN; listing calls have no resource <Service Authorization
  Reference: Systems Manager, Secrets Manager>
- [not simulated] resource policies of secrets
"""

from __future__ import annotations

from typing import Any

from moto import backends as moto_backends

from ec2_lab.api import ACCOUNT, current_region
from ec2_lab.api.calls import Call

SERVICES = ("secretsmanager", "ssm")


def backend(service: str) -> Any:
    return moto_backends.get_backend(service)[ACCOUNT][current_region()]  # type: ignore[call-overload]  # a variable


def secret_of(call: Call) -> Any | None:
    """Return moto's secret that the call names, if it exists."""
    name = call.json_body.get("SecretId") or call.json_body.get("Name")
    return backend("secretsmanager").secrets.get(str(name)) if name else None


def secret_arn(call: Call) -> str:
    if secret := secret_of(call):
        return str(secret.arn)
    name = str(call.json_body.get("SecretId") or call.json_body.get("Name") or "")
    if not name or name.startswith("arn:"):
        return name or "*"
    return f"arn:aws:secretsmanager:{current_region()}:{ACCOUNT}:secret:{name}-AbCdEf"


def parameter_names(call: Call) -> list[str]:
    asked = call.json_body
    return [str(n) for n in (*map(asked.get, ("Name", "Path", "ResourceId")), *asked.get("Names", [])) if n]


def parameter_arn(name: str) -> str:
    return (
        name
        if name.startswith("arn:")
        else f"arn:aws:ssm:{current_region()}:{ACCOUNT}:parameter/{name.lstrip('/')}"
    )


def named(call: Call) -> list[tuple[str, Any, dict[str, tuple[str, ...]]]]:
    """Return the ARN, the tags and the other condition keys of each resource in the call."""
    if call.service == "ssm":
        kept = backend("ssm")._resource_tags["Parameter"]
        found = [(parameter_arn(name), kept.get(name)) for name in parameter_names(call)]
        return [(arn, tags, {}) for arn, tags in found or [("*", None)]]
    stage = call.json_body.get("VersionStage")
    tags = getattr(secret_of(call), "tags", None)
    return [(secret_arn(call), tags, {"secretsmanager:versionstage": (stage,)} if stage else {})]
