"""Run one step for roles/cluster_secrets. The result never contains a secret.

The request has `region`, `cluster`, `directory`, `dry`, and for the steps that need them `roles`,
`endpoints`, `writer_name`, `writer_balancer`, `host_choice`, `iam_prefix`, `iam_path`, `checks_permissions`,
the fields of `applications.Server`, and the arguments of `applications.check`.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

from primacy.controller import aws, diff, program
from primacy.controller.preflight import permissions
from primacy.controller.secret_store import applications, moves
from primacy.controller.secret_store.account import Account
from primacy.controller.secret_store.working_copy import WorkingCopy, opened
from primacy_base.common.errors import Failure


def run(step: str, copy: WorkingCopy, request: dict[str, Any]) -> bool:
    """Take the step, and return True if it changed something in AWS."""
    roles = [applications.Role(**role) for role in request.get("roles", ())]
    needs = {
        "move-in": permissions.for_secrets(parameters=any(role.has_parameter for role in roles)),
        "move-out": permissions.TO_DELETE_SECRETS,
    }
    if step in needs and request["checks_permissions"]:
        moves.check_permissions(copy.account, needs[step])
    if step == "fetch":  # an edited password, or what an interrupted run left, is stored before it is used
        return copy.fetch() and not request["dry"] and copy.store()
    if request["dry"] and step != "publish":
        return False
    if step == "publish":
        names = applications.Names(
            request.get("iam_prefix") or copy.account.cluster, request.get("iam_path") or "/"
        )
        if request["dry"]:
            return _preview_publishing(copy, roles, _server(request), names)
        # An outdated copy would publish an old password over a new one.
        copy.check_current()
        return bool(applications.publish(copy.account, copy.root, roles, _server(request), names))
    if step == "move-out":
        return moves.move_out(copy, roles)
    return {"store": WorkingCopy.store, "move-in": moves.move_in, "delete": moves.delete}[step](copy)


def _preview_publishing(
    copy: WorkingCopy, roles: list[applications.Role], server: applications.Server, names: applications.Names
) -> bool:
    """Return True if a login would change."""
    client = copy.account.client
    hooks = [
        one.meta.events for one in (client("secretsmanager"), client("ssm"), client("iam"), client("kms"))
    ]
    publish = applications.publisher(copy.account, copy.root, roles, server, names)

    def is_outdated(role: applications.Role) -> bool:
        name = f"published login of {role.name}"
        if not (copy.root / "passwords" / role.password_file).is_file():  # check mode has generated none
            diff.creation(name)
            return True
        with diff.until_first_change(name) as changed:
            publish(role)
        return bool(changed)

    outdated = []
    with diff.until_first_change("published logins", *hooks):
        outdated = applications.names_where(is_outdated, roles)
    return bool(outdated)


def _server(request: dict[str, Any]) -> applications.Server:
    """Describe the server to publish. `host_choice` is `primacy_secrets_host`."""
    writer = next(one for one in request["endpoints"] if one.get("target", "primary") == "primary")
    dns_name = request.get("writer_name") or ""
    choice = request.get("host_choice")

    # Only the name follows a switchover between regions, and the virtual IP does not cross a peering.
    name = dns_name or request.get("writer_balancer")
    return applications.Server(
        host=name if name and choice != "vip" else writer["vip"],
        port=int(writer["port"]),
        dns_name=dns_name,
        kept_host=writer["vip"] if dns_name and not choice else "",
        has_passwords=request.get("has_passwords", True),
        locked_out=request.get("locked_out", ()),
    )


def main(step: str, region: str, cluster: str, directory: str, **request: Any) -> dict[str, Any]:
    try:
        account = Account(aws.session(region), cluster)
        if step == "check":
            roles = [applications.Role(**role) for role in request["roles"]]
            ending = applications.check(account, roles, request["without_login"])
            return {"changed": False, "ending": ending, "ends_a_rotation": bool(ending)}
        with opened(account, Path(directory)) as copy:
            result: dict[str, Any] = {"changed": run(step, copy, request)}
        if step == "publish" and _server(request).kept_host:
            roles = [applications.Role(**role) for role in request["roles"]]
            result["keeping_the_vip"] = applications.roles_keeping_the_vip(account, roles)
        return result
    except (*aws.ERRORS, OSError) as error:
        raise Failure(
            "SecretsUnavailable",
            f"the step '{step}' failed for the secrets of '{cluster}' in {region}: {error}. No secret was"
            " lost.",
            "check your AWS credentials, their permissions (docs/reference/iam-ports-costs.md), and that the"
            f" KMS key alias/primacy/{cluster}/secrets is enabled. Then repeat the command.",
        ) from error


if __name__ == "__main__":
    program.run(main)
