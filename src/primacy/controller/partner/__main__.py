"""Run one step for roles/partner: `python -m primacy.controller.partner STEP`.

Reads `partner__wish` as JSON from standard input. Prints `changed` and the step's findings, never a secret.
"""

from __future__ import annotations

import contextlib
import json
import sys
from pathlib import Path
from typing import Any

from primacy.common.ownership import Owner
from primacy.controller.ownership.guard import Taken, refuse_foreign
from primacy.controller.partner import (
    BRIEF,
    PATIENT,
    Refused,
    client,
    network,
    pairing,
    shared_secrets,
    witness,
    writer_dns,
)
from primacy.controller.partner.pairing import UNANSWERED, Wish
from primacy.controller.partner.peering import Side
from primacy.inventory.partner import SEPARATE


def record(wish: Wish, root: Path, *, writes: bool) -> dict[str, Any]:
    ours, partner = shared_secrets.of_directory(root), pairing.look(wish)
    plan = pairing.plan(pairing.describe(wish, ours), wish["partner"], wish["state"], ours, partner)
    _check_surroundings(wish, shared_secrets.record(ours), shared_secrets.record(partner.files))
    changed = writes and shared_secrets.write(root, plan.files)
    found = {"changed": changed, "silence": partner.silence, "is_behind": plan.is_behind}
    return found | {"volume_gib": plan.volume_gib, "small_volumes": plan.small_volumes}


def _check_surroundings(wish: Wish, ours: Wish, theirs: Wish) -> None:
    """Refuse beforehand what `connect` would: a route that leaves a choice, and another pair's witness."""
    own, named = wish["own"], wish["partner"]
    if theirs and wish.get("named") and wish["state"] != "detached":
        tables = network.named_tables(client("ec2", own["region"]), wish["named"])
        network.unrouted(tables, theirs["own"]["network"], named.get("via", ""))
    if not ours.get("partner") and (region := own["equal"]["primacy_witness_region"]) != "none":
        with contextlib.suppress(*UNANSWERED):  # `connect` reports that
            dynamodb, is_new = client("dynamodb", region, BRIEF), not theirs.get("partner")
            refuse_foreign(
                _owner(own), witness.find(dynamodb, _owner(own), _owner(named), is_new_pair=is_new)
            )


def _owner(one: Wish) -> Owner:
    return Owner.from_environment(one["cluster"], one["region"])


def _side(one: Wish, config: Any = PATIENT) -> Side:
    return Side(client("ec2", one["region"], config), _owner(one), one["vpc_id"])


def connect(wish: Wish, root: Path) -> dict[str, Any]:
    """Create the peering and the witness. A running pair does without a region that does not answer."""
    known = shared_secrets.record(shared_secrets.of_directory(root))
    own, other = known["own"] | {"vpc_id": wish["vpc_id"]}, known["partner"]
    changed, region = [], own["equal"]["primacy_witness_region"]
    if not wish["silence"] and wish["state"] != "detached":
        near, far = _side(own), _side(other)
        if network.nodes(far.ec2, other["cluster"])["members"]:
            via = wish["partner"].get("via", "")
            changed += network.connect(near, far, other["network"], wish["tables"], via)
    try:
        if region != "none":
            changed += witness.use(client("dynamodb", region, BRIEF), _owner(own), _owner(other))
    except UNANSWERED as error:
        if wish["state"] in ("", "unattached"):
            raise
        return {"changed": bool(changed), "warning": f"The witness in {region} was not checked: {error}"}
    return {"changed": bool(changed)}


def _disconnect(wish: Wish, root: Path) -> dict[str, Any]:
    known = shared_secrets.record(shared_secrets.of_directory(root))
    own, other, changed = known["own"], known["partner"], []
    kept = ""
    own["vpc_id"] = own["vpc_id"] or wish.get("vpc_id")  # the record has none before the first instance
    if other and own["vpc_id"]:
        near = _side(own)
        changed += network.revoke(near, own, other["network"], wish["client_cidrs"])
        routes, kept = network.disconnect(near, _side(other, BRIEF), other["network"], wish.get("named", ()))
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


def name(wish: Wish, root: Path) -> dict[str, Any]:
    """Apply `primacy_writer_dns`. A name that is set up does without Route 53's API in us-east-1."""
    other = shared_secrets.record(shared_secrets.of_directory(root)).get("partner")
    route53, ec2 = client("route53", wish["region"], BRIEF), client("ec2", wish["region"])
    zones = writer_dns.Zones(route53, ec2, _owner(wish), root, other if wish["partner"] else None)
    try:
        changed = zones.apply(wish["name"], wish["vpc_id"])
        return {"changed": changed} | ({"warning": zones.warning} if zones.warning else {})
    except UNANSWERED as error:
        if zones.recorded.get("name") != wish["name"]:
            raise
        return {"changed": False, "warning": f"The hosted zone of {wish['name']} was not checked: {error}"}


def leave(wish: Wish, root: Path) -> dict[str, Any]:
    """End the pair on the controller, before any agent loses its `partner`.

    Such an agent would take the partner's db1 for its own (X5), and one that has it would pass the new
    passwords on. So the network is closed first.
    """
    other = shared_secrets.record(shared_secrets.of_directory(root))["partner"]
    if other and wish["state"] not in SEPARATE:
        raise Refused(
            f"no node confirms that the pair with {other['cluster']} is detached",
            "start a node, or restore primacy_partner",
        )
    if other and wish["name"]:
        route53 = client("route53", other["region"])
        writer_dns.check_unshared(route53, wish["name"], other["cluster"], writer_dns.vpc_of(other))
    done = _disconnect(wish, root)
    pairing.forget(root, was_shared=bool(other))
    return done | {"changed": True}


def tear_down(wish: Wish, root: Path) -> dict[str, Any]:
    done = _disconnect(wish, root)
    pairing.forget(root, was_shared=False)  # the volumes that are kept have the old passwords
    return done | {"changed": True}


def run(step: str, wish: Wish) -> dict[str, Any]:
    root = Path(wish["directory"])
    if step in ("check", "record"):
        return record(wish, root, writes=step == "record" and not wish["check_mode"])
    if wish["check_mode"]:
        return {"changed": step in ("leave", "teardown")}
    return {"connect": connect, "name": name, "leave": leave, "teardown": tear_down}[step](wish, root)


def main(step: str, wish: Wish) -> None:
    problems: list[str] = []
    try:
        print(json.dumps(run(step, wish)))
    except* (Refused, Taken) as refused:
        problems = [*map(str, refused.exceptions), *["Nothing was changed."] * (step == "check")]
    except* UNANSWERED as failed:
        problems = [
            f"PairingFailed: the step '{step}' failed: {failed.exceptions[0]}. HINT: check your credentials"
            " and their permissions (docs/reference/iam-ports-costs.md), and run this playbook again."
        ]
    sys.exit("\n".join(problems) or None)


if __name__ == "__main__":
    main(sys.argv[1], json.load(sys.stdin))
