"""The lease alone decides between undoing a major upgrade and going on (U1).

Method: decide every combination of lease, local step and server state.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator
from dataclasses import replace

import pytest
from tests.unit.core.test_rules import ABSENT, DB1, ITEM, NOW, PRIMARY, STANDBY, STOPPED, following, report

from failover_agent.adapters.aws.lease_item import from_attributes, to_attributes
from failover_agent.core import snapshot as a
from failover_agent.core.facts.upgrading import SWITCH_S
from failover_agent.core.lease import lease_writes as writes
from failover_agent.core.model import Damaged, Fork, Holder, LeaseSeen, Mode, Server, SyncSet, Unknown
from failover_agent.core.rules import decide
from failover_agent.core.rules.upgrading import UPGRADING
from failover_agent.core.snapshot import HeldLease, Snapshot
from failover_agent.core.upgrade.upgrading import LeaseUpgrade, Upgrading
from failover_agent.json_values import decode_item, encode

ME = following.me.name
PLAN = LeaseUpgrade("1.0", ITEM.epoch, ITEM.system_identifier, 17, 18)
BEGUN = writes.upgrade_begun(ITEM, PLAN)
COMMITTED = writes.upgrade_committed(BEGUN, "new", (ME,))
PRIMARYS = Upgrading(PLAN, "db1", (ME,), step="built", checkpoint=1, identifier="new")
PARTS = (
    None,
    *(Upgrading(PLAN, ME, step=step) for step in ("ordered", "stopped", "built", "switching", "undone")),
    *(PRIMARYS.but(step=step, failure=why) for step in ("stopped", "built") for why in ("", "it failed")),
)
SERVERS = (
    *(PRIMARY, STANDBY, STOPPED, ABSENT, Damaged("no control file")),
    *(replace(server, system_identifier="new") for server in (STANDBY, STOPPED)),
)
USES_THE_DATA = (a.StartStandby, a.RecoverPrimary, a.TakeOver, a.Serve, a.Claim, a.Rewind, a.Clone, a.Follow)


def snapshots() -> Iterator[Snapshot]:
    heard = report(DB1, STOPPED)
    heard = replace(heard, report=replace(heard.report, upgrading=PRIMARYS))
    for item, how, part, server, version, held_back, step_s in itertools.product(
        (ITEM, BEGUN, COMMITTED),
        ("mine", "live", "expired", "silent"),
        PARTS,
        SERVERS,
        (17, 18),
        (False, True),
        (0, 99),
    ):
        yield following.but(
            lease=Unknown("timed out")
            if how == "silent"
            else LeaseSeen(item, NOW - 99 * (how == "expired"), NOW),
            held_lease=HeldLease(item, NOW + 1, was_primary=True) if how == "mine" else None,
            peer_reports=(heard,),
            upgrading=part,
            server=server,
            postgres_version=version,
            held_back=held_back,
            upgrade_step_s=step_s,
        )


def test_no_node_undoes_switches_or_uses_its_data_unless_the_lease_allows_it() -> None:
    fired = set()
    for seen in snapshots():
        decision, item, part = decide(seen), seen.item(), seen.upgrading
        fired.add(decision.rule)
        is_old = seen.postgres_version == 17
        if a.Upgrade("undo") in decision.actions:
            assert item == ITEM, (seen, decision)
        if a.Upgrade("switch") in decision.actions:
            assert item == COMMITTED, (seen, decision)
            assert seen.held_lease or not seen.held_back, (seen, decision)
        if a.Upgrade("commit") in decision.actions:
            assert (item, bool(seen.held_lease), part and (part.step, part.failure)) == (
                BEGUN,
                True,
                ("built", ""),
            )
        if item == BEGUN or (is_old and (item == COMMITTED or (part and not part.is_over))):
            assert not any(isinstance(x, USES_THE_DATA) for x in decision.actions), (seen, decision)
        if item == COMMITTED:  # every built node may still claim this epoch
            writes_here = (a.RecoverPrimary, a.TakeOver, a.Serve, a.AwaitSyncSet)
            assert not any(isinstance(x, writes_here) for x in decision.actions), (seen, decision)

    assert {rule.name for rule in UPGRADING} - fired == set()


@pytest.mark.parametrize(
    ("holder", "waited_s", "claims"),
    [(ITEM.holder, SWITCH_S - 1, False), (ITEM.holder, SWITCH_S, True), (None, 0, True)],
    ids=["expired", "expired long ago", "released"],
)
def test_a_standby_leaves_the_first_claim_to_the_primary_which_has_the_logical_slots(
    holder: Holder | None, waited_s: float, claims: bool
) -> None:
    seen = following.but(
        lease=LeaseSeen(COMMITTED.but(holder=holder), NOW - 99, NOW),
        peer_reports=(),
        upgrading=PRIMARYS.but(step="switching"),
        server=replace(STANDBY, system_identifier="new", streaming=False),
        postgres_version=18,
        upgrade_step_s=waited_s,
    )

    assert any(isinstance(x, a.Claim) for x in decide(seen).actions) == claims


@pytest.mark.parametrize(("mode", "may_claim"), [("async", ("a", "b", "c")), ("quorum", ("a", "b"))])
def test_the_commit_keeps_nothing_of_the_old_data_but_its_timeline_as_a_reservation(
    mode: Mode, may_claim: tuple[str, ...]
) -> None:
    old = BEGUN.but(
        holder=Holder("a", "i-a", "n"),
        mode=mode,
        sync=SyncSet(("b", "c"), 1, 7, ("x", "y")),
        may_claim=("a", "b", "c"),
        timeline=6,
        history=(Fork(5, 100),),
    )

    item = writes.upgrade_committed(old, "new", ("b",))

    assert (item.system_identifier, item.sync, item.may_claim) == ("new", SyncSet(version=8), may_claim)
    assert (item.timeline, item.history, item.lsn, item.highest_timeline) == (1, (), 0, 6)
    assert (old.schema_version, item.schema_version) == (5, writes.schema_version(mode))


def test_the_old_data_says_nothing_in_a_renewal_or_release_after_the_commit() -> None:
    old, holder = Server(STOPPED.state, ITEM.system_identifier, 9, 12345), Holder("a", "i-a", "n")

    renewed = writes.renewal(COMMITTED, holder, "t", 6, old, suspect_after_s=2.5)
    released = writes.release(COMMITTED, "", "t", old)

    assert [(item.timeline, item.lsn) for item in (renewed, released)] == [(1, 0)] * 2


def test_only_an_upgrade_that_is_under_way_can_be_committed_or_canceled() -> None:
    assert writes.upgrade_canceled(BEGUN) == ITEM
    assert writes.upgrade_canceled(COMMITTED) == COMMITTED
    assert writes.upgrade_committed(ITEM, "new", ()) == ITEM


def test_the_upgrade_survives_both_encodings_and_is_absent_for_older_agents_otherwise() -> None:
    assert from_attributes(to_attributes(COMMITTED)) == decode_item(encode(COMMITTED)) == COMMITTED
    assert "upgrade" not in {*to_attributes(ITEM), *encode(ITEM)}
