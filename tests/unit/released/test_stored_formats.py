"""The agent reads what release 0.2.0 stored and sent, and writes it under the same names.

That release wrote `c2989b77.json`, mostly in simulated runs. A field renamed in Python needs an alias.
"""

from __future__ import annotations

import json
from dataclasses import asdict
from pathlib import Path
from typing import Any

import pytest
from tests.support.machine import Pages
from tests.support.world import World

from failover_agent import config
from failover_agent.adapters import saved_decisions
from failover_agent.adapters.aws.lease_item import from_attributes, to_attributes
from failover_agent.core.failover.promotion import OwnPromotion
from failover_agent.core.failover.seals import Seal
from failover_agent.core.model import Holder, NodeReport, PacemakerRequest
from failover_agent.core.rules import decide
from failover_agent.json_values import decode, encode
from failover_agent.runtime.context import AgentContext
from failover_agent.runtime.lease.saved import Identity, SavedLease

WRITTEN: dict[str, Any] = json.loads((Path(__file__).parent / "c2989b77.json").read_text())
FILES = WRITTEN["state_files"]


def leaves(value: object, path: str = "") -> dict[str, object]:
    """Flatten a JSON value, so that a later release may add fields at any depth."""
    if not isinstance(value, dict | list) or not value:
        return {path: value}
    parts = value.items() if isinstance(value, dict) else enumerate(value)
    return {at: leaf for key, part in parts for at, leaf in leaves(part, f"{path}/{key}").items()}


def lost(written: object, again: object) -> dict[str, object]:
    """Return the values of `written` that `again` lacks or has changed."""
    kept = leaves(json.loads(json.dumps(again)))
    return {path: leaf for path, leaf in leaves(written).items() if kept.get(path, ...) != leaf}


def as_stored(attributes: object) -> object:
    """DynamoDB stores numbers by value: 6 and 6.0 are the same."""
    return json.loads(json.dumps(attributes), object_hook=lambda one: float(one["N"]) if "N" in one else one)


def started_with(name: str) -> AgentContext:
    """Start an agent in the boot in which the state file `name` was written."""
    world = World("db1", "db2", "db3")
    node = world.nodes["db1"]
    node.boots = 2
    node.run_files.save(name, FILES[name])
    node.state_files.save(name, FILES[name])
    world.start_agent("db1")
    return node.agent.context


@pytest.mark.parametrize("name", WRITTEN["leases"])
def test_a_lease_item_is_written_again_as_it_was(name: str) -> None:
    written = WRITTEN["leases"][name]

    assert as_stored(to_attributes(from_attributes(written))) == as_stored(written)


@pytest.mark.parametrize("name", WRITTEN["reports"])
def test_a_peer_report_keeps_every_field(name: str) -> None:
    written = WRITTEN["reports"][name]

    assert lost(written, encode(decode(NodeReport, written))) == {}


@pytest.mark.parametrize("name", WRITTEN["decisions"])
def test_a_saved_decision_keeps_every_field_and_is_decided_the_same(name: str, tmp_path: Path) -> None:
    written = WRITTEN["decisions"][name]
    file = tmp_path / "decision.json"
    file.write_text(json.dumps(written))

    saved = saved_decisions.load(file)
    decided = saved_decisions.plain_decision(decide(saved.snapshot))

    assert lost(written, json.loads(saved_decisions.to_text(saved))) == {}
    assert (decided.rule, decided.actions) == (saved.decision.rule, saved.decision.actions)


def test_the_configuration_keeps_every_key() -> None:
    written = WRITTEN["config"]["all"]

    parsed = config.parse(written, where="agent.yml")

    assert lost(written, parsed.model_dump(mode="json", exclude_none=True)) == {}


def test_a_saved_lease_is_resumed_and_saved_as_it_was() -> None:
    written = FILES["lease"]
    identity = Identity("c", Holder("db1", "i-db1", "another run"), written["boot_id"])
    before = Pages()
    before.save("lease", written)
    after = Pages()

    resumed = SavedLease(before, identity).load()
    assert resumed is not None
    SavedLease(after, identity).save(*resumed)

    assert lost(written, after.load("lease")) == {}


def test_a_seal_still_binds_after_the_upgrade() -> None:
    written = FILES["seal"]

    assert started_with("seal").sealer.sealed_version() == (written["epoch"], written["version"])
    assert asdict(decode(Seal, written)) == written


def test_an_unfinished_promotion_is_read_and_saved_as_it_was() -> None:
    context = started_with("promotion")

    own = context.promotions._own()
    assert own == OwnPromotion(2, 1, None)
    context.promotions.forget()
    context.promotions._save(own)

    assert context.ports.state_files.load("promotion") == FILES["promotion"]


def test_the_role_that_pacemaker_assigned_is_kept() -> None:
    assert started_with("pacemaker").pacemaker.last_request == PacemakerRequest(
        "standby", FILES["pacemaker"]["at"]
    )


def test_a_data_directory_keeps_its_incarnation() -> None:
    assert started_with("incarnation").incarnation.now() == FILES["incarnation"]["id"]


def test_a_drained_node_stays_drained() -> None:
    assert started_with("drained").drain.is_on


def test_a_node_whose_data_differs_stays_marked() -> None:
    assert started_with("differs").verification.differs == FILES["differs"]["why"]


def test_a_restore_keeps_every_field() -> None:
    assert lost(FILES["restoring"], started_with("restoring").restores.request.plain()) == {}


def test_a_rebuild_request_keeps_every_field() -> None:
    assert lost(FILES["reinit"], asdict(started_with("reinit").reinit.request)) == {}


def test_a_major_upgrade_keeps_every_field() -> None:
    part = started_with("upgrading").upgrades.part

    assert lost(FILES["upgrading"] | {"failure": part.failure}, encode(part)) == {}
