"""The commits that a rewind has counted reach the history of both clusters of a pair, and an event."""

from __future__ import annotations

import json
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from click.testing import CliRunner
from tests.support.memory import MemoryLeaseStore

from primacy.cli.commands import history
from primacy.cli.console import hints
from primacy.cli.console.errors import Failure
from primacy.node.monitor.events import notice_lost_commits, targets
from primacy.node.monitor.events.outbox import RECORDED_WITHIN_S, Outbox
from primacy.node.monitor.history import lost_commits
from primacy.node.monitor.history.changes import Change, read_changes
from primacy.node.monitor.history.store import Recorder
from primacy.node.monitor.history.text import as_text
from primacy_base.common import logfmt

COMMAND = "primacy extract --diverged ID --database app --table public.orders --as-schema recovered"
TRUNCATED = {"action": "truncated", "kind": "table", "database": "app", "name": "public.carts"}


class Cluster:
    """The monitors of a cluster, whose agents log what the test says."""

    def __init__(self, directory: Path) -> None:
        directory.mkdir(exist_ok=True)
        self.store = MemoryLeaseStore()
        self.recorders = {n: Recorder(n, directory / n, lambda: self.store) for n in ("db1", "db2", "db3")}
        self.outbox = Outbox(directory / "events", "shop", ["t"], 0.0)
        self.now = 1000.0
        self.epoch = 0
        self.holder = ""

    def log(self, node: str, event: str, **values: object) -> None:
        self.now += 1
        self.recorders[node].read(self.now, logfmt.line(event, values))
        self.recorders[node].store()

    def claim(self, node: str, serves: bool = False, **facts: object) -> None:
        usual = {"rule": "claim", "old": self.holder, "released": False, "mode": "async", "behind_bytes": 0}
        self.log(node, "primary-change", step="claim", epoch=self.epoch, **usual | facts)
        self.epoch += 1
        self.holder = node
        for phase in ("claimed", "opened")[: 1 + serves]:
            self.log(node, "phase", name=phase, epoch=self.epoch)

    def change_role(self, because: str, term: int, follows: bool, successor: str = "") -> None:
        state = "standby" if follows else "writer"
        self.log(self.holder, "term", term=term, state=state, writer="w", because=because)
        facts = {"released": True, "offered_to": "" if successor else self.holder}
        self.claim(successor or self.holder, not follows, term=term, follows=follows, **facts)

    def rewind(self, node: str, transactions: int) -> None:
        tables = [{"table": "app.public.orders", "rows": 5000}]
        lost = {"bytes": 100 * transactions + 8, "transactions": transactions, "tables": tables}
        lost |= {"ddl": [TRUNCATED], "commands": [COMMAND]}
        self.log(node, "decision", rule="rewind", epoch=self.epoch)
        self.log(node, "diverged-kept", at="/diverged/ID", lost=json.dumps(lost))

    def history(self) -> list[Change]:
        return read_changes(self.store)

    def events(self) -> list[Any]:
        """Let db1's monitor look twice, long enough apart for an incomplete change to be sent."""
        answers = {
            "/history": {"changes": self.history(), "error": None},
            "/history/counted": {"at": self.recorders["db1"].last_count_at()},
        }
        monitor: Any = SimpleNamespace(get=answers.get, config=SimpleNamespace(node="db1"))
        for _ in range(2):
            self.now += RECORDED_WITHIN_S
            self.outbox.notice(None, answers["/history"], self.now)
            self.outbox.counted_at = 0.0  # as after a restart
            notice_lost_commits(monitor, self.outbox)
        return self.outbox.waiting("t")[1:]


@pytest.fixture
def cluster(tmp_path: Path) -> Cluster:
    made = Cluster(tmp_path)
    made.claim("db1", serves=True, rule="bootstrap")
    made.events()
    return made


@pytest.mark.parametrize(
    ("mode", "transactions", "is_told"),
    [("async", 3, 1), ("async", 0, 0), ("quorum", 3, 1), ("quorum", 0, 0), ("strict", 3, 1)],
)
def test_the_commits_in_diverged_wal_are_one_event_in_every_mode(
    cluster, mode, transactions, is_told
) -> None:
    cluster.claim("db2", serves=True, mode=mode)
    cluster.events()
    cluster.rewind("db1", transactions)

    _changed, *told = cluster.events()

    assert [(event["state"], event["lost"]["transactions"]) for event in told] == [
        ("commits-lost", 3)
    ] * is_told
    for text in [*map(targets.text, told), as_text(cluster.history())] if is_told else ():
        assert all(
            part in text for part in (COMMAND, "5000 in app.public.orders", "truncated table public.carts")
        )


@pytest.mark.parametrize(
    ("claim", "only_unprotected"),
    [
        ({"mode": "async"}, False),
        ({"mode": "quorum"}, True),
        ({"mode": "quorum", "released": True, "offered_to": "db2"}, True),
        ({"mode": "quorum", "rule": "claim-with-loss"}, False),
    ],
)
def test_no_guarantee_hides_the_commits_that_a_rewind_found(cluster, claim, only_unprotected) -> None:
    cluster.claim("db2", serves=True, **claim)
    cluster.rewind("db1", 47)

    lost = cluster.history()[0]["lost"]

    assert (lost["state"], lost["transactions"], lost["commands"]) == ("bytes", 47, [COMMAND])
    assert lost.get("only_unprotected", False) is only_unprotected


def test_a_quorum_failover_is_said_to_have_lost_nothing_only_once_the_old_primary_has_looked(cluster) -> None:
    cluster.claim("db2", serves=True, mode="quorum")
    before = as_text(cluster.history()[:1])
    cluster.rewind("db1", 0)

    assert "nothing" not in before
    assert cluster.history()[0]["lost"]["text"].startswith("nothing")


@pytest.mark.parametrize(("transactions", "state"), [(5, "bytes"), (0, "unknown")])
def test_a_standby_that_was_ahead_is_evidence_while_the_old_primary_is_gone(
    cluster, transactions, state
) -> None:
    cluster.claim("db2", serves=True)
    cluster.rewind("db3", transactions)

    assert cluster.history()[0]["lost"]["state"] == state


def returns_and_claims_again(cluster: Cluster) -> None:
    cluster.claim("db1", term=1, follows=False)
    cluster.events()
    cluster.change_role("a takeover", 2, follows=True)


def is_led_by_another_node(cluster: Cluster) -> None:
    cluster.claim("db2", term=1, follows=False, mode="quorum")
    cluster.change_role("a takeover", 2, follows=True)


def hands_the_lease_on(cluster: Cluster) -> None:
    cluster.change_role("a takeover", 2, follows=True, successor="db2")


def finds_the_lease_expired(cluster: Cluster) -> None:
    cluster.claim("db1", rule="claim-to-rebuild", term=1, follows=False)


@pytest.mark.parametrize(
    "loses_its_term",
    [returns_and_claims_again, is_led_by_another_node, hands_the_lease_on, finds_the_lease_expired],
)
def test_both_clusters_have_a_takeovers_count_and_neither_claims_that_nothing_was_lost(
    cluster: Cluster, tmp_path: Path, loses_its_term
) -> None:
    loses_its_term(cluster)
    cluster.rewind("db2", 2)
    cluster.rewind("db1", 1248)
    cluster.rewind("db1", 1)  # after a later failover in the partner
    partner = Cluster(tmp_path / "partner")
    partner.claim("db1", rule="join-partner", term=1, follows=True)
    partner.change_role("a takeover", 2, follows=False)

    takeover = cluster.history()[0]
    theirs = partner.history()
    lost_commits.add_partners(theirs, cluster.history(), "shop")

    assert (takeover["kind"], takeover["lost"]["transactions"]) == ("region-change", 1248)
    assert (theirs[0]["lost"]["transactions"], theirs[0]["lost"]["cluster"]) == (1248, "shop")
    assert theirs[0]["lost"]["commands"] == [COMMAND.replace("primacy", "primacy -i PARTNER_INVENTORY")]
    events = cluster.events()
    assert [event["lost"]["transactions"] for event in events if event["state"] == "commits-lost"] == [1248]
    assert "nothing" not in [event["lost"]["state"] for event in events]


@pytest.mark.parametrize("partner_answers", [True, False])
def test_the_new_writers_history_prints_the_command_with_the_partners_inventory(
    cluster: Cluster, tmp_path: Path, monkeypatch, partner_answers: bool
) -> None:
    cluster.change_role("a takeover", 2, follows=True)
    cluster.rewind("db1", 7)
    writer = Cluster(tmp_path / "writer")
    writer.claim("db1", rule="join-partner", term=1, follows=True)
    writer.change_role("a takeover", 2, follows=False)
    for name, other in (("shop", "dr"), ("dr", "shop")):
        (tmp_path / name / "group_vars").mkdir(parents=True)
        values = {"primacy_cluster": name, "primacy_region": name}
        values["primacy_partner"] = {"cluster": other, "region": other}
        (tmp_path / name / "group_vars/all.yml").write_text(json.dumps(values))

    def read(name: str, *_: object, **__: object) -> list[Change]:
        if name == "shop" and not partner_answers:
            raise Failure("AwsCallFailed", "timed out")
        return {"shop": cluster, "dr": writer}[name].history()

    sources = (str(tmp_path / "dr"),)
    nodes = [SimpleNamespace(generation=1)]
    own = SimpleNamespace(name="dr", region="dr", store_table="t", nodes=nodes, inventory=sources)
    monkeypatch.setattr(history, "_read", read)
    monkeypatch.setattr(history, "Cluster", lambda _: own)
    with hints.given(sources):
        printed = CliRunner().invoke(history.history, obj=own, catch_exceptions=False).stdout

    assert (COMMAND.replace("primacy", f"primacy -i {tmp_path}/shop") in printed) is partner_answers


def test_a_takeovers_count_stays_with_it_through_the_failback(cluster: Cluster) -> None:
    cluster.change_role("a takeover", 2, follows=True)
    cluster.rewind("db1", 7)
    cluster.change_role("a switchover", 3, follows=False)
    cluster.change_role("a switchover", 4, follows=True)

    assert [change["lost"]["state"] for change in cluster.history()] == [
        "nothing",
        "nothing",
        "bytes",
        "nothing",
    ]


def test_a_command_is_never_cut_off() -> None:
    facts = lost_commits.facts({"commands": [COMMAND, COMMAND]}, len(COMMAND) + 20)

    assert facts["diverged_commands"] == COMMAND
