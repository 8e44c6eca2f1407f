"""During a blue/green upgrade, a command addresses the generation that has the clients, and says so."""

from __future__ import annotations

import json
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner, Result

from primacy.cli.cluster import connection, inventory, safeguards
from primacy.cli.commands import ctl
from primacy.cli.console.errors import Unreachable
from primacy.cli.main import main
from primacy.cli.playbook.run_ansible import Outcome
from primacy.cli.shared import failoverctl, procedure

OLD = ("db1", "db2")
NEW = ("db201", "db202")
READ_ONLY = "PGOPTIONS=-c default_transaction_read_only=on"


def status(holder: str, turn: int, *, clients: bool, **more: object) -> dict[str, Any]:
    return {"holder": holder, "epoch": 1, "clients": clients, "lease": {"turn": turn}, **more}


def both(old: tuple[int, bool] | None, new: tuple[int, bool] | None) -> dict[str, Any]:
    """Return the nodes' statuses, from each generation's turn and whether it has the clients."""
    told = ((OLD, old), (NEW, new))
    return {name: status(names[0], one[0], clients=one[1]) for names, one in told if one for name in names}


@dataclass
class Shop:
    secrets: Path
    statuses: dict[str, Any] = field(default_factory=lambda: both((1, False), (1, True)))
    names: tuple[str, ...] = (*OLD, *NEW)
    sent: list[tuple[str, list[str]]] = field(default_factory=list)

    def type(self, typed: str) -> Result:
        return CliRunner().invoke(main, f"-i shop {typed}", catch_exceptions=False)

    def read(self, _sources: object) -> inventory.Inventory:
        common = {"primacy_cluster": "shop", "primacy_secrets_dir": str(self.secrets)}
        new = {"group_names": ["db_next"], "ec2_tags": {"primacy:generation": "2"}}
        return inventory.parse(
            {name: common | (new if name in NEW else {"group_names": ["db"]}) for name in self.names}
        )

    def run(self, host: inventory.Host, argv: list[str], *_: object) -> connection.Result:
        if host.name not in self.statuses:
            raise Unreachable(host.name, "no answer")
        answer = {"version": 18} if "agent.yml" in argv[-1] else self.statuses[host.name]
        return connection.Result(host.name, 0, json.dumps(answer).encode(), "")

    def attach(self, link: inventory.Host, argv: list[str], **_: object) -> int:
        self.sent.append((link.name, argv))
        return 0


@pytest.fixture
def shop(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Shop:
    shop = Shop(tmp_path)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    Path("shop").mkdir()
    monkeypatch.setattr(inventory, "read", shop.read)
    monkeypatch.setattr(connection.Cluster, "link", lambda _, host: host)
    monkeypatch.setattr(connection.Cluster, "run", lambda _, *args: shop.run(*args))
    monkeypatch.setattr(failoverctl, "attach", shop.attach)
    monkeypatch.setattr(ctl, "attach", shop.attach)
    return shop


@pytest.mark.parametrize(
    ("statuses", "primary"),
    [
        pytest.param(both((0, True), None), "db1", id="while the new one is built"),
        pytest.param(both((0, True), (0, False)), "db1", id="before the switch"),
        pytest.param(both((1, False), (0, False)), "db201", id="during it"),
        pytest.param(both((1, False), (1, True)), "db201", id="after it"),
        pytest.param(both(None, (1, True)), "db201", id="without the old one"),
        pytest.param(both((0, True), (1, True)), "db201", id="the old one is cut off from its lease"),
        pytest.param(both((2, True), (2, False)), "db1", id="after back"),
    ],
)
@pytest.mark.parametrize("typed", ["psql app", "backup status", "ctl restore --dry-run", "doctor"])
def test_a_command_reaches_the_generation_with_the_clients(
    shop: Shop, statuses: dict[str, Any], primary: str, typed: str
) -> None:
    shop.statuses = statuses

    done = shop.type(typed)

    ((node, argv),) = shop.sent
    assert (node, READ_ONLY in argv) == (primary, False)
    assert done.stderr.count(f"({primary}, ") == 1
    assert "which has the clients" in done.stderr


def test_an_agent_that_has_not_read_its_lease_does_not_count(shop: Shop) -> None:
    shop.statuses = {"db1": status("", 0, clients=True) | {"lease": None}, **both(None, (0, True))}

    shop.type("psql")

    assert shop.sent[0][0] == "db201"


def test_the_other_generation_never_stands_in_for_a_silent_one(shop: Shop) -> None:
    shop.statuses = both((1, False), None)

    done = shop.type("psql")

    assert (done.exit_code, shop.sent) == (1, [])
    assert "--old-generation" in done.stderr


@pytest.mark.parametrize(
    ("typed", "statuses", "node", "is_read_only"),
    [
        ("--old-generation psql", both((1, False), (1, True)), "db1", True),
        ("psql --node db2", both((1, False), (1, True)), "db2", True),
        ("psql --next-generation", both((1, False), (1, True)), "db201", False),
        ("--next-generation psql", both((0, True), (0, False)), "db201", True),
        ("psql --node db202", both((0, True), (0, False)), "db202", True),
        ("psql --node db1", {}, "db1", True),
    ],
)
def test_a_session_is_read_only_unless_its_generation_has_the_clients(
    shop: Shop, typed: str, statuses: dict[str, Any], node: str, is_read_only: bool
) -> None:
    shop.statuses = statuses

    done = shop.type(typed)

    ((reached, argv),) = shop.sent
    assert (reached, READ_ONLY in argv, "read-only" in done.stderr) == (node, is_read_only, is_read_only)


@pytest.mark.parametrize("typed", ["--old-generation doctor", "doctor --node db1"])
def test_a_nodes_hints_stay_with_its_generation(shop: Shop, typed: str) -> None:
    shop.type(typed)

    assert "PRIMACY_PROGRAM=primacy -i shop --old-generation" in shop.sent[0][1]


@pytest.mark.parametrize("typed", ["take-clients", "ctl take-clients"])
def test_the_old_generation_takes_the_clients_of_a_lost_one_as_before(shop: Shop, typed: str) -> None:
    shop.statuses = both((1, False), None)

    shop.type(typed)

    assert shop.sent[0][0] == "db1"


def test_the_poolers_with_the_clients_get_the_passwords(shop: Shop, monkeypatch: pytest.MonkeyPatch) -> None:
    played = []
    monkeypatch.setattr(procedure, "play", lambda *args, **_: played.append(args) or Outcome(0, "", 1))
    monkeypatch.setattr(safeguards, "after_playbooks", lambda *_: [])

    shop.type("pooler passwords")
    shop.type("--old-generation pooler passwords")

    assert [one[1] for one in played] == [("shop", "generation=2,"), ("shop",)]


def test_one_generation_needs_no_word_and_has_no_old_one(shop: Shop) -> None:
    shop.names = OLD

    plain = shop.type("psql")
    named = shop.type("--old-generation psql")

    assert (plain.stderr, named.exit_code, len(shop.sent)) == ("", 1, 1)


@pytest.mark.parametrize(
    ("state", "permission_s", "is_read_only"),
    [("writer", 12.0, False), ("writer", 0.0, True), ("standby", None, True), ("detached", None, False)],
)
def test_in_a_pair_only_the_writers_session_writes(
    shop: Shop, state: str, permission_s: float | None, is_read_only: bool
) -> None:
    partner = {"cluster": "dr", "state": state, "permission_s": permission_s}
    shop.names = OLD
    shop.statuses = {"db1": status("db1", 0, clients=True, partner=partner)}
    (shop.secrets / "pair.json").write_text("{}")

    done = shop.type("psql")

    assert (READ_ONLY in shop.sent[0][1], "-i PARTNER_INVENTORY psql" in done.stderr) == (is_read_only,) * 2


@pytest.mark.parametrize("typed", ["status", "psql", "backup status"])
@pytest.mark.parametrize("has_partner", [True, False])
def test_a_silent_cluster_leads_to_its_partner(shop: Shop, typed: str, has_partner: bool) -> None:
    shop.names = OLD
    shop.statuses = {}
    files = {"dr": "{primacy_cluster: dr, primacy_region: eu-west-1}"}
    if has_partner:
        files["shop"] = "primacy_partner: {cluster: dr, region: eu-west-1}"
    for name, text in files.items():
        Path(name, "group_vars").mkdir(parents=True)
        Path(name, "group_vars/all.yml").write_text(text)

    told = shop.type(typed).stderr

    assert ("`primacy -i dr status`" in told, "runbook.md#a-region-is-lost" in told) == (has_partner,) * 2
