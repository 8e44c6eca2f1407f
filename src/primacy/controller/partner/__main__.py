"""Run one step for roles/partner. The result has `changed` and the step's findings, never a secret."""

from __future__ import annotations

import contextlib
import shutil
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any

from primacy.controller import aws, diff, program
from primacy.controller.aws import BRIEF, PATIENT, client
from primacy.controller.ownership.guard import refuse_foreign
from primacy.controller.partner import Refused, network, pairing, shared_secrets, witness, writer_dns
from primacy.controller.partner.pairing import UNANSWERED, Request
from primacy.controller.partner.peering import Side
from primacy_base.common.errors import AgentError, Failure
from primacy_base.common.ownership import Owner
from primacy_base.inventory.partner import SEPARATE

if TYPE_CHECKING:
    from botocore.config import Config

Step = Callable[[Request, Path], dict[str, Any]]


def record(request: Request, root: Path, *, writes: bool, dry: bool = False) -> dict[str, Any]:
    """With `dry`, the answer has `is_due` if files would be written."""
    ours = shared_secrets.of_directory(root)
    partner = pairing.read_partner(request)
    plan = pairing.plan(pairing.describe(request, ours), request, ours, partner)
    _check_surroundings(request, shared_secrets.record(ours), shared_secrets.record(partner.files))
    changed = writes and not dry and shared_secrets.write(root, plan.files)
    found = {"changed": changed, "silence": partner.silence, "is_behind": plan.is_behind}
    found["is_unknown"] = plan.is_unknown
    if writes and dry and shared_secrets.differing(root, plan.files):
        found["is_due"] = True
    return found | {"volume_gib": plan.volume_gib, "small_volumes": plan.small_volumes}


def _check_surroundings(request: Request, ours: Request, theirs: Request) -> None:
    """Refuse beforehand what `connect` would: a route that leaves a choice, and another pair's witness."""
    own = request["own"]
    named = request["partner"]
    if theirs and request.get("named") and request["state"] != "detached":
        tables = network.named_tables(client("ec2", own["region"]), request["named"])
        network.unrouted(tables, theirs["own"]["network"], named.get("via", ""))
    if not ours.get("partner") and (region := own["equal"]["primacy_witness_region"]) != "none":
        with contextlib.suppress(*UNANSWERED):  # `connect` reports that
            dynamodb = client("dynamodb", region, BRIEF)
            is_new = not theirs.get("partner")
            refuse_foreign(
                _owner(own), witness.find(dynamodb, _owner(own), _owner(named), is_new_pair=is_new)
            )


def _owner(one: Request) -> Owner:
    return Owner.from_environment(one["cluster"], one["region"])


def _side(one: Request, config: Config = PATIENT) -> Side:
    return Side(client("ec2", one["region"], config), _owner(one), one["vpc_id"])


def connect(request: Request, root: Path) -> dict[str, Any]:
    """Create the peering and the witness. A running pair does without a region that does not answer."""
    recorded = shared_secrets.record(shared_secrets.of_directory(root))
    own = recorded["own"] | {"vpc_id": request["vpc_id"]}
    other = recorded["partner"]
    changed = []
    region = own["equal"]["primacy_witness_region"]
    if not request["silence"] and request["state"] != "detached":
        near = _side(own)
        far = _side(other)
        if network.nodes(far.ec2, other["cluster"])["members"]:
            via = request["partner"].get("via", "")
            changed += network.connect(near, far, other["network"], request["tables"], via)
    try:
        if region != "none":
            changed += witness.use(client("dynamodb", region, BRIEF), _owner(own), _owner(other))
    except UNANSWERED as error:
        if request["state"] in ("", "unattached"):
            raise
        return {"changed": bool(changed), "warning": f"The witness in {region} was not checked: {error}"}
    return {"changed": bool(changed)}


def _disconnect(request: Request, root: Path) -> dict[str, Any]:
    recorded = shared_secrets.record(shared_secrets.of_directory(root))
    own = recorded["own"]
    other = recorded["partner"]
    changed = []
    kept = ""
    own["vpc_id"] = own["vpc_id"] or request.get("vpc_id")  # the record has none before the first instance
    if other and own["vpc_id"]:
        near = _side(own)
        changed += network.revoke(near, own, other["network"], request["client_cidrs"])
        routes, kept = network.disconnect(
            near, _side(other, BRIEF), other["network"], request.get("named", ())
        )
        changed += routes
    if other and (region := own["equal"]["primacy_witness_region"]) != "none":
        try:
            changed += witness.leave(client("dynamodb", region, BRIEF), _owner(own), _owner(other))
        except UNANSWERED as error:
            table = witness.table_name(own["cluster"], other["cluster"])
            return {
                "changed": True,
                "warning": f"{kept} Delete the table {table} in {region} yourself: {error}".strip(),
            }
    return {"changed": bool(changed)} | ({"warning": kept} if kept else {})


def check_vpcs(request: Request, root: Path) -> dict[str, Any]:
    """Refuse new entries of `primacy_writer_dns.vpc_ids` that cannot work. It changes nothing."""
    region = request["region"]
    owner = _owner(request)
    zones = writer_dns.Zones(client("route53", region, BRIEF), client("ec2", region), owner, root, None)
    users = [owner, *([_owner(request["partner"])] if request["partner"] else [])]
    current = zones.recorded.get("vpc_ids", []) if zones.recorded.get("name") == request["name"] else []
    for entry in (one for one in request["vpc_ids"] if one not in current):
        ec2 = client("ec2", writer_dns.listed_vpc(entry, region)["VPCRegion"])
        zones.check(request["name"], entry, ec2, users)
    return {"changed": False}


def name(request: Request, root: Path, zone_records: Path | None = None) -> dict[str, Any]:
    """Apply `primacy_writer_dns`. A name that is set up does without Route 53's API in us-east-1."""
    other = shared_secrets.record(shared_secrets.of_directory(root)).get("partner")
    route53 = client("route53", request["region"], BRIEF)
    ec2 = client("ec2", request["region"])
    partner = other if request["partner"] else None
    zones = writer_dns.Zones(route53, ec2, _owner(request), zone_records or root, partner)
    vpc_ids = request.get("vpc_ids") or []
    try:
        changed = zones.apply(request["name"], request["vpc_id"], vpc_ids)
        return {"changed": changed} | ({"warning": zones.warning} if zones.warning else {})
    except UNANSWERED as error:
        if (zones.recorded.get("name"), zones.recorded.get("vpc_ids", [])) != (request["name"], vpc_ids):
            raise
        return {"changed": False, "warning": f"The hosted zone of {request['name']} was not checked: {error}"}


def leave(request: Request, root: Path) -> dict[str, Any]:
    """End the pair on the controller, before any agent loses its `partner`.

    Such an agent would take the partner's db1 for its own (X5), and one that has it would pass the new
    passwords on. So the network is closed first.
    """
    other = shared_secrets.record(shared_secrets.of_directory(root))["partner"]
    if other and request["state"] not in SEPARATE:
        raise Refused(
            f"no node confirms that the pair with {other['cluster']} is detached",
            "start a node, or restore primacy_partner",
        )
    if other and request["name"]:
        route53 = client("route53", other["region"])
        writer_dns.check_unshared(route53, request["name"], other["cluster"], writer_dns.vpc_of(other))
    done = _disconnect(request, root)
    pairing.forget(root, was_shared=bool(other))
    return done | {"changed": True}


def tear_down(request: Request, root: Path) -> dict[str, Any]:
    done = _disconnect(request, root)
    pairing.forget(root, was_shared=False)  # the volumes that are kept have the old passwords
    return done | {"changed": True}


def _preview(step: str, request: Request, root: Path) -> dict[str, Any]:
    """Take a step as far as it only reads."""
    if step in ("leave", "teardown"):
        diff.deletion("pair")
        return {"changed": True}

    events = aws.default_session().events
    found: dict[str, Any] = {}
    subject = "peering and witness" if step == "connect" else "hosted zone of the writer's name"
    with diff.until_first_change(subject, events) as changed, tempfile.TemporaryDirectory() as scratch:
        if step == "connect":
            found = connect(request, root)
        else:
            if (root / writer_dns.FILE).is_file():
                shutil.copy(root / writer_dns.FILE, scratch)
            found = name(request, root, zone_records=Path(scratch))
    return found | {"changed": bool(changed or found["changed"])}


def run(step: str, request: Request) -> dict[str, Any]:
    root = Path(request["directory"])
    if step in ("check", "record"):
        return record(request, root, writes=step == "record", dry=request.get("dry", False))
    if step == "check-vpcs":
        return check_vpcs(request, root)
    if request["dry"]:
        return _preview(step, request, root)
    steps: dict[str, Step] = {"connect": connect, "name": name, "leave": leave, "teardown": tear_down}
    return steps[step](request, root)


def main(step: str, **request: Any) -> dict[str, Any]:
    try:
        return run(step, request)
    except (Failure, ExceptionGroup) as error:
        if step in ("check", "check-vpcs"):
            error.add_note("Nothing was changed.")
        raise
    except (AgentError, *UNANSWERED) as error:
        raise Failure(
            "PairingFailed",
            f"the step '{step}' failed: {error}.",
            "check your credentials and their permissions (docs/reference/iam-ports-costs.md), and repeat"
            " the command.",
        ) from error


if __name__ == "__main__":
    program.run(main)
