"""One `primacy apply` builds a pair, from wherever it was interrupted. The step that pairs is real."""

from __future__ import annotations

import json
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
import yaml
from click.testing import CliRunner
from tests.unit.ec2_lab.api_lab import Lab
from tests.unit.partner.clusters import Cluster

from primacy.cli.cluster import connection, inventory_files, pair
from primacy.cli.commands.apply import command as apply
from primacy.cli.console.errors import Failure
from primacy.cli.main import main
from primacy.cli.playbook.run_ansible import Outcome
from primacy_base.inventory import partner_place

REST = ["site dr", "site shop", "site dr"]


@dataclass
class Both:
    shop: Cluster
    dr: Cluster
    played: list[str] = field(default_factory=list)
    fails_at: int = -1
    attaches: bool = True
    unanswered: list[str] = field(default_factory=list)  # the runs that would wait for a partner in vain

    def of(self, sources: Any) -> Cluster:
        return self.shop if sources[0].endswith("shop") else self.dr

    def apply(self, line: str) -> tuple[int, list[str]]:
        self.played = []
        return CliRunner().invoke(main, line, catch_exceptions=False).exit_code, self.played

    def play(self, playbook: str, sources: Any, *_: str, **__: object) -> Outcome:
        if len(self.played) == self.fails_at:
            self.fails_at = -1
            raise Failure("PlaybookFailed", "PartnerRefused: no", "Repeat the command.")
        one = self.of(sources)
        self.played.append(f"{playbook} {one.name}")
        if not one.vpc:
            one.build()
        found = one.step("record", is_verified=one.state == "standby")
        if one.partner() and one.state == "unattached" and not found["is_unknown"] and one is self.dr:
            self.unanswered.append(one.name)
        if one is self.shop and playbook == "site" and one.partner() and self.attaches:
            self.shop.state = "writer"
            self.dr.state = "standby"
        return Outcome(1, "0:01", 1)

    def write(self, **more: str) -> None:
        for one, other in ((self.shop, self.dr), (self.dr, self.shop)):
            one.names(other)
            one.named |= more
            values = {"primacy_cluster": one.name, "primacy_region": one.region}
            values |= {"primacy_partner": one.named, "primacy_secrets_dir": str(one.root)}
            Path("i", one.name, "group_vars").mkdir(parents=True, exist_ok=True)
            Path("i", one.name, "group_vars/all.yml").write_text(yaml.safe_dump(values))


@pytest.fixture
def both(lab: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Both:
    monkeypatch.chdir(tmp_path)
    both = Both(
        Cluster(lab, tmp_path, "shop", "eu-central-1", 1), Cluster(lab, tmp_path, "dr", "eu-west-1", 2)
    )
    both.write(first="shop")
    monkeypatch.setattr(apply, "play", both.play)
    monkeypatch.setattr(inventory_files, "variables", lambda sources, *_: partner_place.written(sources))
    monkeypatch.setattr(pair, "state_of", lambda cluster: both.of(cluster.inventory).state)
    monkeypatch.setattr(connection.Cluster, "name", property(lambda cluster: cluster.inventory[0]))
    return both


@pytest.mark.parametrize("typed", ["dr", "shop"])
def test_either_inventory_builds_both_and_afterwards_only_its_own(both: Both, typed: str) -> None:
    assert both.apply(f"-i i/{typed} apply") == (0, ["site shop", *REST])
    assert both.dr.files()["ca.crt"] == "ca.crt of shop"
    assert both.unanswered == []
    assert [both.apply(f"-i i/{name} apply") for name in ("shop", "dr")] == [
        (0, ["site shop"]),
        (0, ["site dr"]),
    ]


def test_a_running_cluster_is_only_described_first(both: Both) -> None:
    both.shop.build()
    (both.shop.root / "pair.json").unlink()

    assert both.apply("-i i/dr apply") == (0, ["provision shop", *REST])


@pytest.mark.parametrize("fails_at", [1, 2, 3])
def test_a_repetition_completes_the_pair(both: Both, fails_at: int) -> None:
    both.fails_at = fails_at

    statuses = [both.apply("-i i/shop apply")[0] for _ in range(2)]

    assert (statuses, json.loads(both.dr.files()["pair.json"])["is_built"]) == ([1, 0], True)


def test_runs_that_succeed_without_attaching_are_a_failure(both: Both) -> None:
    both.attaches = False

    assert both.apply("-i i/dr apply")[0] == 1


def test_the_second_cluster_never_creates_the_database_but_has_a_plan(both: Both) -> None:
    assert "not ready to be copied" in both.dr.refusal()
    assert both.dr.step("check", dry=True)["silence"] == ""


def test_a_pair_of_an_earlier_release_is_applied_one_at_a_time_unless_asked(both: Both) -> None:
    both.write()

    assert both.apply("-i i/shop apply") == (0, ["site shop"])
    assert both.apply("-i i/dr apply --partner i/shop") == (0, ["provision shop", *REST])
    assert "is_built" not in both.dr.files()["pair.json"]


def test_a_partner_that_was_torn_down_is_not_built_again(both: Both) -> None:
    both.apply("-i i/dr apply")
    (both.dr.root / "pair.json").unlink()

    assert both.apply("-i i/shop apply") == (0, ["site shop"])


def test_an_update_begins_with_the_standby_cluster_and_returns_to_it_if_needed(both: Both) -> None:
    both.apply("-i i/dr apply")
    line = "-i i/shop apply --partner i/dr"

    assert both.apply(line) == (0, ["site dr", "site shop"])
    both.shop.write("passwords/app", "new")
    assert both.apply(line) == (0, REST)
    assert both.dr.files()["passwords/app"] == "new"
    both.fails_at = 0
    assert both.apply(line) == (0, ["site shop", "site dr"])
