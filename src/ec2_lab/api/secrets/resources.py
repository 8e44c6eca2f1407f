"""Map a call to Secrets Manager or Parameter Store to the IAM requests that authorize it.

Simulated:
- [documented] a secret is authorized by its ARN, which ends in a hyphen and six random characters, so
  `NAME-??????` matches it and `NAME` does not <Secrets Manager user guide: identity-based policies>
- [assumed] a secret that does not exist is authorized as if it did: a caller with the permission gets
  ResourceNotFoundException, any other AccessDeniedException
- [documented] the condition keys `secretsmanager:VersionStage` and `aws:ResourceTag` <Service Authorization
  Reference: Secrets Manager>
- [documented] creating a secret or a parameter with tags needs the permission to tag it <Secrets Manager API:
  CreateSecret; Service Authorization Reference: Systems Manager>
- [documented] a parameter is authorized by ARN; listing calls have no resource <Service Authorization
  Reference: Systems Manager, Secrets Manager>
- [not simulated] resource policies of secrets
"""

from __future__ import annotations

from typing import Any

from moto import backends as moto_backends

from ec2_lab.api import ACCOUNT, current_region
from ec2_lab.api.calls import Call
from ec2_lab.api.policies import Request

SERVICES = ("secretsmanager", "ssm")
_TAGGED_BY = {"CreateSecret": "TagResource", "PutParameter": "AddTagsToResource"}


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


def requests(call: Call) -> list[Request]:
    """Return the IAM requests that must all be allowed."""
    asked = call.json_body
    context = {"aws:requestedregion": (current_region(),)}
    if call.service == "ssm":
        arns = [parameter_arn(name) for name in parameter_names(call)] or ["*"]
    else:
        arns = [secret_arn(call)]
        for tag in getattr(secret_of(call), "tags", None) or []:
            for prefix in ("aws", "secretsmanager"):
                context[f"{prefix}:resourcetag/{tag['Key']}".lower()] = (tag["Value"],)
        if stage := asked.get("VersionStage"):
            context["secretsmanager:versionstage"] = (stage,)
    actions = [call.action]
    if call.action in _TAGGED_BY and asked.get("Tags"):
        actions.append(_TAGGED_BY[call.action])
    return [Request(f"{call.service}:{action}", arn, context) for action in actions for arn in arns]
