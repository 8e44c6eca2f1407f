"""The IAM policy simulator, using the same evaluation as real calls.

Simulated:
- [documented] SimulatePrincipalPolicy returns allowed, explicitDeny or implicitDeny for each action, and the
  missing context keys <IAM API: SimulatePrincipalPolicy>
- [assumed] one result per action and resource; the default resource is `*`
- [assumed] the controller's user is simulated with the full access that it has in the lab
- [documented] conditions see only the context entries of the request <IAM API: SimulatePrincipalPolicy>
- [documented (field), assumed (no missing keys are named)] a denial by a service control policy has
  `AllowedByOrganizations` false <IAM API: OrganizationsDecisionDetail>
- [documented] a role's permissions boundary is part of the simulation <IAM API: SimulatePrincipalPolicy>
- [not simulated] resource policies, RunInstances scenarios
"""

from __future__ import annotations

import uuid
from collections.abc import Iterator
from typing import Any
from xml.sax.saxutils import escape

from ec2_lab.api.answers import Answer
from ec2_lab.api.calls import Call
from ec2_lab.api.policies import Decision, Request, decide, several
from ec2_lab.api.roles import Permissions, permissions_of

_ALL = Permissions([{"Effect": "Allow", "Action": "*", "Resource": "*"}])


def simulate(call: Call, organization: list[dict[str, Any]]) -> Answer:
    source = call.params.get("PolicySourceArn", "")
    permissions = permissions_of(source.rpartition("/")[2]) if ":role/" in source else _ALL
    resources = call.listed("ResourceArns.member") or ["*"]
    context = {
        name.lower(): call.listed(key.removesuffix("Name") + "Values.member")
        for key, name in call.params.items()
        if key.endswith(".ContextKeyName")
    }
    members = "".join(
        _member(permissions, organization, Request(action, resource, context))
        for action in call.listed("ActionNames.member")
        for resource in resources
    )
    body = (
        '<SimulatePrincipalPolicyResponse xmlns="https://iam.amazonaws.com/doc/2010-05-08/">'
        f"<SimulatePrincipalPolicyResult><IsTruncated>false</IsTruncated><EvaluationResults>{members}"
        "</EvaluationResults></SimulatePrincipalPolicyResult><ResponseMetadata>"
        f"<RequestId>{uuid.uuid4()}</RequestId></ResponseMetadata></SimulatePrincipalPolicyResponse>"
    ).encode()
    headers = [("Content-Type", "text/xml"), ("Content-Length", str(len(body)))]
    return Answer("200 OK", headers, body)


def _member(permissions: Permissions, organization: list[dict[str, Any]], request: Request) -> str:
    decision, statements = permissions.decide(request), permissions.statements + (permissions.boundary or [])
    lacked = sorted(set(_lacked(statements, request))) if decision is not Decision.ALLOWED else []
    keys = "".join(f"<member>{escape(key)}</member>" for key in lacked)
    detail = ""
    if organization:
        theirs = decide(organization, request)
        decision = decision if theirs is Decision.ALLOWED else theirs
        allowed = (
            f"<AllowedByOrganizations>{str(theirs is Decision.ALLOWED).lower()}</AllowedByOrganizations>"
        )
        detail = f"<OrganizationsDecisionDetail>{allowed}</OrganizationsDecisionDetail>"
    return (
        f"<member><EvalActionName>{escape(request.action)}</EvalActionName>"
        f"<EvalResourceName>{escape(request.resource or '*')}</EvalResourceName>"
        f"<EvalDecision>{decision.value}</EvalDecision><MatchedStatements/>{detail}"
        f"<MissingContextValues>{keys}</MissingContextValues></member>"
    )


def _lacked(statements: list[dict[str, Any]], request: Request) -> Iterator[str]:
    """Yield the missing condition keys of the statements that otherwise match the request."""
    for statement in statements:
        bare = {key: value for key, value in statement.items() if key != "Condition"}
        if decide([bare], request) is not Decision.NOT_ALLOWED:
            for tests in several(list(statement.get("Condition", {}).values())):
                yield from (key for key in tests if key.lower() not in request.context)
