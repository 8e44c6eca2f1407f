"""The KMS calls that Secrets Manager and Parameter Store make on behalf of their caller.

Simulated:
- [documented] with a customer managed key, the caller needs the KMS permission too; the request has
  `kms:ViaService` and the service's encryption context <KMS developer guide: how Secrets Manager and
  Parameter Store use KMS>
- [documented] IAM policies count only as far as the key's policy allows the account; the key's policy can
  also allow or deny a role directly <KMS developer guide: key policies>
- [documented] a key that is disabled or pending deletion encrypts and decrypts nothing <KMS developer guide:
  key states>
- [not simulated] grants, and encryption itself
"""

from __future__ import annotations

import json
from collections.abc import Mapping

from ec2_lab.api import ACCOUNT, current_region
from ec2_lab.api.answers import Refused
from ec2_lab.api.calls import Call
from ec2_lab.api.iam import principal_of
from ec2_lab.api.keys import find_key
from ec2_lab.api.policies import Decision, Request, decide, several
from ec2_lab.api.roles import permissions_of


def use(call: Call, name: str | None, actions: tuple[str, ...], about: Mapping[str, str], code: str) -> None:
    """Raise Refused unless the caller can use the key. `code` is the service's error for an unusable key."""
    if not name or "alias/aws/" in name:
        return
    key = find_key(name)
    if key is None or key.key_state != "Enabled":
        raise Refused(code, f"The KMS key {name} is {key.key_state if key else 'not found'}.")
    principal = principal_of(call.access_key)
    if principal is None:
        return
    context = {f"kms:encryptioncontext:{one.lower()}": (value,) for one, value in about.items()} | {
        "kms:viaservice": (f"{call.service}.{current_region()}.amazonaws.com",),
        "kms:calleraccount": (ACCOUNT,),
        "kms:resourcealiases": tuple(key.aliases),
        "aws:requestedregion": (current_region(),),
    }
    for request in (Request(f"kms:{action}", key.arn, context) for action in actions):
        account = _by_the_key(key.policy, request, ACCOUNT, f"arn:aws:iam::{ACCOUNT}:root")
        direct = _by_the_key(key.policy, request, "*", f"arn:aws:iam::{ACCOUNT}:role/{principal.role}")
        own = permissions_of(principal.role).decide(request)
        allowed = direct is Decision.ALLOWED or account is own is Decision.ALLOWED
        if not allowed or Decision.DENIED in (account, direct, own):
            raise Refused("AccessDeniedException", "Access to KMS is not allowed")


def _by_the_key(policy: str, request: Request, *principals: str) -> Decision:
    """Evaluate the statements of a key's policy that name one of these principals."""
    statements = []
    for statement in several(json.loads(policy).get("Statement", [])):
        named = statement.get("Principal", {})
        if set(principals) & set(several(named.get("AWS", []) if isinstance(named, dict) else named)):
            statements.append(statement)
    return decide(statements, request)
