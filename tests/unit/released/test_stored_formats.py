"""This version reads what each release stored and sent, and writes it under the same names.

These are the agent's formats. A renamed field needs an alias.
"""

from __future__ import annotations

import json
from dataclasses import asdict
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from tests.support.machine import HandClock, Pages
from tests.support.memory import MemoryLeaseStore
from tests.support.world import World
from tests.unit.released.stored import WRITTEN, each, lost, store_with, unpacked

from failover_agent import config
from failover_agent.adapters import saved_decisions
from failover_agent.adapters.aws.lease_item import from_attributes, to_attributes
from failover_agent.adapters.migration_source import read_handover
from failover_agent.adapters.postgres.data_dir import interrupted
from failover_agent.adapters.postgres.data_dir.seen_timeline import SeenTimeline
from failover_agent.adapters.postgres.upgrade.preparation import read_prepared
from failover_agent.adapters.postgres.upgrade.workspace import Workspace
from failover_agent.core.failover.promotion import OwnPromotion, from_records, to_record
from failover_agent.core.failover.seals import Seal
from failover_agent.core.model import Holder, NodeReport, PacemakerRequest
from failover_agent.core.regions.partner import Witness
from failover_agent.core.regions.source import Handover
from failover_agent.core.rules import decide
from failover_agent.journal import Journal
from failover_agent.json_values import decode, encode
from failover_agent.ports import Prepared, witness
from failover_agent.runtime.context import AgentContext
from failover_agent.runtime.egress.records import RepairRecords
from failover_agent.runtime.fencing.records import FenceRecord, FenceRecords
from failover_agent.runtime.lease.saved import Identity, SavedLease
from failover_agent.runtime.regions.contact import Partner, Regions


def as_stored(attributes: object) -> object:
    """DynamoDB stores numbers by value: 6 and 6.0 are the same."""
    return json.loads(json.dumps(attributes), object_hook=lambda one: float(one["N"]) if "N" in one else one)


def started_with(name: str, written: dict[str, Any]) -> AgentContext:
    """Start an agent on the node and in the boot in which the state file `name` was written."""
    node_name, _, boots = written.get("boot_id", "db1 boot 2").split()
    world = World("db1", "db2", "db3")
    node = world.nodes[node_name]
    node.boots = int(boots)
    node.run_files.save(name, written)
    node.state_files.save(name, written)

    world.start_agent(node_name)
    return node.agent.context


@pytest.mark.parametrize("kind", ["leases", "state_files"])
def test_every_release_has_a_record(kind: str) -> None:
    assert [commit for commit, kinds in WRITTEN.items() if not kinds.get(kind)] == []


@each("leases")
def test_a_lease_item_is_written_again_as_it_was(written: Any) -> None:
    not_in_0_1_0 = {"reserved_timeline": {"N": "0"}, "stack": {"S": "agents"}}

    assert as_stored(to_attributes(from_attributes(written))) == as_stored(not_in_0_1_0 | written)


@each("reports")
def test_a_peer_report_keeps_every_field(written: Any) -> None:
    assert lost(written, encode(decode(NodeReport, written))) == {}


@each("decisions")
def test_a_saved_decision_keeps_every_field_and_is_decided_the_same(written: Any, tmp_path: Path) -> None:
    file = tmp_path / "decision.json"
    file.write_text(json.dumps(written))

    saved = saved_decisions.load(file)
    decided = saved_decisions.plain_decision(decide(saved.snapshot))

    again = json.loads(saved_decisions.to_text(saved))
    assert lost(written, again) in ({}, {"/snapshot/mine/promised": []})  # always empty since 0.1.2
    assert (decided.rule, decided.actions) == (saved.decision.rule, saved.decision.actions)


@each("config")
def test_the_configuration_keeps_every_key(written: Any) -> None:
    parsed = config.parse(written, where="agent.yml")

    assert lost(written, parsed.model_dump(mode="json", exclude_none=True)) == {}


@each("state_files", "lease")
def test_a_saved_lease_is_resumed_and_saved_as_it_was(written: Any) -> None:
    identity = Identity("c", Holder("db1", "i-db1", "another run"), written["boot_id"])
    before = Pages()
    before.save("lease", written)
    after = Pages()

    resumed = SavedLease(before, identity).load()
    assert resumed is not None
    SavedLease(after, identity).save(*resumed)

    assert lost(written, after.load("lease")) == {"/promised": {}}  # always empty since 0.1.2


@each("state_files", "seal")
def test_a_seal_still_binds_after_the_upgrade(written: Any) -> None:
    assert started_with("seal", written).sealer.sealed_version() == (written["epoch"], written["version"])
    assert asdict(decode(Seal, written)) == written


@each("state_files", "promotion")
def test_a_promotion_is_read_and_saved_as_it_was(written: Any) -> None:
    context = started_with("promotion", written)

    own = context.promotions._own()
    assert isinstance(own, OwnPromotion)
    assert own.epoch == written["epoch"]
    context.promotions.forget()
    context.promotions._save(own)

    assert context.ports.state_files.load("promotion") == written


@each("state_files", "pacemaker")
def test_the_role_that_pacemaker_assigned_is_kept(written: Any) -> None:
    assert started_with("pacemaker", written).pacemaker.last_request == PacemakerRequest(
        "standby", written["at"]
    )


@each("state_files", "incarnation")
def test_a_data_directory_keeps_its_incarnation(written: Any) -> None:
    assert started_with("incarnation", written).incarnation.now() == written["id"]


@each("state_files", "drained")
def test_a_drained_node_stays_drained(written: Any) -> None:
    assert started_with("drained", written).drain.is_on


@each("state_files", "differs")
def test_a_node_whose_data_differs_stays_marked(written: Any) -> None:
    assert started_with("differs", written).verification.differs == written["why"]


@each("state_files", "restoring")
def test_a_restore_keeps_every_field(written: Any) -> None:
    assert lost(written, started_with("restoring", written).restores.request.plain()) == {}


@each("state_files", "reinit")
def test_a_rebuild_request_keeps_every_field(written: Any) -> None:
    assert lost(written, asdict(started_with("reinit", written).reinit.request)) == {}


@each("state_files", "upgrading")
def test_a_major_upgrade_keeps_every_field(written: Any) -> None:
    part = started_with("upgrading", written).upgrades.part

    assert lost(written | {"failure": part.failure}, encode(part)) == {}


@each("state_files", "carry-over")
def test_the_roles_that_were_saved_before_a_restore_are_still_due(written: Any) -> None:
    assert started_with("carry-over", written).restores.roles.is_due(None, written["key"])


@each("state_files", "rewinding")
def test_an_interrupted_rewind_is_still_known(written: Any) -> None:
    node = World("db1", "db2").nodes["db2"]
    node.state_files.save("rewinding", written)

    node.agent.loop.round()

    assert node.agent.loop.seen is not None
    assert node.agent.loop.seen.half_rewound


@each("leases", "schema 8")
def test_a_retired_instance_stays_retired(written: Any) -> None:
    retired = [f"{one.name} {one.instance_id}" for one in from_attributes(written).retired]

    assert retired == [entry["S"] for entry in written["retired"]["L"]]


@each("items", "history#2")
def test_a_promotion_in_the_history_is_written_again_as_it_was(written: Any) -> None:
    history = from_records({"history#2": written})

    assert isinstance(history, dict)
    assert to_record(history[2]) == written


@each("items", "fenced#db1")
def test_a_fence_is_written_again_as_it_was(written: Any) -> None:
    store = store_with("fenced#db1", written)
    fences = FenceRecords(store, Journal(lambda: 0.0, lambda *_: None))

    record = fences.of("db1", written["instance_id"])
    assert isinstance(record, FenceRecord)
    fences.write(record)

    assert store.records("") == {"fenced#db1": written}


@each("items", "nat#rtb-a")
def test_a_repaired_nat_route_is_written_again_as_it_was(written: Any) -> None:
    store = store_with("nat#rtb-a", written)
    records = RepairRecords(store)

    repairs = records.read()
    assert isinstance(repairs, dict)
    assert records.replace("rtb-a", repairs["rtb-a"]) is True

    assert store.records("") == {"nat#rtb-a": written}


@each("state_files", "claim")
def test_the_last_claim_is_still_known(written: Any) -> None:
    claim = started_with("claim", written).last_claim

    assert {"epoch": claim.epoch, "token": claim._token} == written


@each("state_files", "nat-instances")
def test_the_nat_instances_are_remembered(written: Any) -> None:
    nats = started_with("nat-instances", written).egress_watch._recall()

    assert {nat.interface_id: nat.name for nat in nats} == written


@each("state_files", "permission")
def test_a_pairs_permission_to_write_is_resumed(written: Any) -> None:
    state_files = Pages()
    state_files.save("permission", written)
    partner = Partner(written["partner"], "eu-west-1", (), None, MemoryLeaseStore())
    unused: Any = dict.fromkeys(("members", "keeper", "workers", "journal", "wake"))
    regions = Regions(
        "z",
        partner,
        clock=HandClock(),
        state_files=state_files,
        margin_s=1,
        boot_id=written["boot_id"],
        **unused,
    )

    regions.begin()

    assert (regions._view.highest_term, regions._view.permitted_until) == (written["term"], written["until"])


@each("items", "move-in")
def test_the_handover_of_a_physical_migration_is_written_again_as_it_was(written: Any) -> None:
    handover = read_handover(store_with("move-in", written))

    assert isinstance(handover, Handover)
    assert handover.to_record() == written  # the next write's condition


@each("items", "term")
def test_the_witness_can_be_replaced_on_the_condition_that_was_read(written: Any) -> None:
    store = store_with("term", written)

    before = witness.read(store)

    assert before == Witness(int(written["term"]), written["ended"] == "yes")
    assert witness.replace(store, Witness(9, False), before) is True


@each("directories", "node")
def test_the_files_that_describe_the_data_directory_are_found(written: Any, tmp_path: Path) -> None:
    plan: Any = SimpleNamespace(state_dir=unpacked(written, tmp_path) / "state", data_dir=tmp_path / "main")
    seen = json.loads(written["state/seen-timeline"])

    assert SeenTimeline(plan).of(seen["system"]) == seen["timeline"]
    assert lost(json.loads(written["main.upgrade/state.json"]), asdict(Workspace(plan).load())) == {}


@each("directories", "prepared upgrade")
def test_a_prepared_major_upgrade_is_still_permitted(written: Any, tmp_path: Path) -> None:
    plan: Any = SimpleNamespace(state_dir=unpacked(written, tmp_path) / "var/lib/failover-agent", version=17)

    assert read_prepared(plan) == Prepared(17, 18, Path("/bin/18"), Path("/srv/18/main"), False)


@pytest.mark.parametrize("marker", ["state/rewind-begun.json", ".main.inconsistent"])
@each("directories", "node")
def test_either_marker_of_an_interrupted_rewind_is_found(written: Any, marker: str, tmp_path: Path) -> None:
    unpacked({marker: written[marker]}, tmp_path)
    plan: Any = SimpleNamespace(state_dir=tmp_path / "state", data_dir=tmp_path / "main")

    assert interrupted.is_half_rewound(plan)
