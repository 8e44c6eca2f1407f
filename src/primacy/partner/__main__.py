"""Run one step for roles/partner: `python -m primacy.partner STEP`.

Reads `partner__wish` as JSON from standard input. Prints `changed` and the step's findings, never a secret.
"""

from __future__ import annotations

import json
import sys
from pathlib import Path
from typing import Any

from primacy.inventory.partner import SEPARATE
from primacy.partner import BRIEF, Refused, client, network, pairing, shared_secrets, witness, writer_dns
from primacy.partner.pairing import UNANSWERED, Wish


def record(wish: Wish, root: Path, *, writes: bool) -> dict[str, Any]:
    ours, partner = shared_secrets.of_directory(root), pairing.look(wish)
    plan = pairing.plan(pairing.describe(wish, ours), wish["partner"], wish["state"], ours, partner)
    changed = writes and shared_secrets.write(root, plan.files)
    found = {"changed": changed, "silence": partner.silence, "is_behind": plan.is_behind}
    return found | {"volume_gib": plan.volume_gib, "small_volumes": plan.small_volumes}


def connect(wish: Wish, root: Path) -> dict[str, Any]:
    """Create the peering and the witness. A running pair does without a region that does not answer."""
    known = shared_secrets.record(shared_secrets.of_directory(root))
    own, other = known["own"] | {"vpc_id": wish["vpc_id"]}, known["partner"]
    changed, region = [], own["equal"]["primacy_witness_region"]
    if not wish["silence"] and wish["state"] != "detached":
        ec2, far_ec2 = (client("ec2", one["region"]) for one in (own, other))
        if network.nodes(far_ec2, other["cluster"])["members"]:
            changed += network.connect(ec2, far_ec2, own, other, wish["tables"])
    try:
        if region != "none":
            changed += witness.use(client("dynamodb", region, BRIEF), own["cluster"], other["cluster"])
    except UNANSWERED as error:
        if wish["state"] in ("", "unattached"):
            raise
        return {"changed": bool(changed), "warning": f"The witness in {region} was not checked: {error}"}
    return {"changed": bool(changed)}


def _disconnect(wish: Wish, root: Path) -> dict[str, Any]:
    known = shared_secrets.record(shared_secrets.of_directory(root))
    own, other, changed = known["own"], known["partner"], []
    own["vpc_id"] = own["vpc_id"] or wish.get("vpc_id")  # the record has none before the first instance
    if other and own["vpc_id"]:
        changed += network.disconnect(client("ec2", own["region"]), own, other, wish["client_cidrs"])
    if other and (region := own["equal"]["primacy_witness_region"]) != "none":
        try:
            changed += witness.leave(client("dynamodb", region, BRIEF), own["cluster"], other["cluster"])
        except UNANSWERED as error:
            table = witness.table_name(own["cluster"], other["cluster"])
            return {"changed": True, "warning": f"Delete the table {table} in {region} yourself: {error}"}
    return {"changed": bool(changed)}


def name(wish: Wish, root: Path) -> dict[str, Any]:
    """Apply `primacy_writer_dns`. A name that is set up does without Route 53's API in us-east-1."""
    other = shared_secrets.record(shared_secrets.of_directory(root)).get("partner")
    far = _vpc(other) if other and wish["partner"] else None
    file = root / writer_dns.FILE
    is_set_up = file.is_file() and json.loads(file.read_text())["name"] == wish["name"]
    try:
        route53 = client("route53", wish["region"], BRIEF)
        return {"changed": writer_dns.apply(route53, root, wish["name"], _vpc(wish), far)}
    except UNANSWERED as error:
        if not is_set_up:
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
        writer_dns.check_unshared(route53, wish["name"], other["cluster"], _vpc(other))
    done = _disconnect(wish, root)
    pairing.forget(root, was_shared=bool(other))
    return done | {"changed": True}


def tear_down(wish: Wish, root: Path) -> dict[str, Any]:
    done = _disconnect(wish, root)
    pairing.forget(root, was_shared=False)  # the volumes that are kept have the old passwords
    return done | {"changed": True}


def _vpc(one: Wish) -> writer_dns.Vpc:
    return {"VPCRegion": one["region"], "VPCId": one["vpc_id"]}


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
    except* Refused as refused:
        problems = [*map(str, refused.exceptions), *["Nothing was changed."] * (step == "check")]
    except* UNANSWERED as failed:
        problems = [
            f"PairingFailed: the step '{step}' failed: {failed.exceptions[0]}. HINT: check your credentials"
            " and their permissions (docs/reference/iam-ports-costs.md), and run this playbook again."
        ]
    sys.exit("\n".join(problems) or None)


if __name__ == "__main__":
    main(sys.argv[1], json.load(sys.stdin))
