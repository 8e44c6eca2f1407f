"""A command for the partner gets the partner's inventory if that can be found, and never this cluster's."""

from __future__ import annotations

from pathlib import Path

import pytest
import yaml
from click.testing import CliRunner

from failover_agent.errors import NoWritePermission, WitnessUnreachable
from primacy.cli.cluster import inventory
from primacy.cli.cluster.inventory import host_of
from primacy.cli.console import hints
from primacy.cli.console.errors import Failure, InventoryUnreadable
from primacy.cli.console.text import printable
from primacy.cli.main import main
from primacy.cli.shared import failoverctl
from primacy_base.common.typed_commands import for_operator

FOR_PARTNER = "`primacy -i PARTNER_INVENTORY status`"


def write(place: str, name: str, region: str, /, **partner: str) -> None:
    values = {"primacy_cluster": name, "primacy_region": region, "primacy_partner": partner}
    Path(place, "group_vars/all").mkdir(parents=True, exist_ok=True)
    Path(place, "group_vars/all/cluster.yml").write_text(yaml.safe_dump(values))


@pytest.fixture(autouse=True)
def _pair(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("ANSIBLE_INVENTORY", raising=False)
    monkeypatch.delenv("ANSIBLE_CONFIG", raising=False)
    write("all/shop", "shop", "eu-central-1", cluster="dr", region="eu-west-1")
    write("all/my dr", "dr", "eu-west-1", cluster="shop", region="eu-central-1")
    write("all/namesake", "dr", "us-east-1")


def shown(message: str, monkeypatch: pytest.MonkeyPatch) -> tuple[str, str]:
    """Return a message as the controller prints it, and as db1 does for that controller."""
    with hints.given(["all/shop"]):
        on_controller = printable(printable(message))
        for assignment in failoverctl.environment(host_of("db1", {}), is_verb=True)[2:]:
            monkeypatch.setenv(*assignment.split("=", 1))
    return on_controller, for_operator(message)


@pytest.mark.parametrize(
    "prose",
    [
        "{}",
        "Run {} in the partner.",
        "In the partner dr, run {}. Then try again.",
        "Run {} in the standby cluster.",
        "Run {} on this node.",
        "Run {} on db2.",
        "Run {} there.",
        "To see it: {}",
    ],
)
@pytest.mark.parametrize(
    ("command", "expected"),
    [
        ("`primacy doctor`", "`primacy -i all/shop doctor`"),
        ("`primacy doctor --node db3`", "`primacy -i all/shop doctor --node db3`"),
        (FOR_PARTNER, "`primacy -i 'all/my dr' status`"),
        ("`primacy stop --partner PARTNER_INVENTORY`", "`primacy -i all/shop stop --partner 'all/my dr'`"),
        ("`primacy -i STANDBY_INVENTORY apply`", "`primacy -i STANDBY_INVENTORY apply`"),
        (
            "`primacy -i EACH_INVENTORY apply`",
            "`primacy -i all/shop apply` and `primacy -i 'all/my dr' apply`",
        ),
        ("`failoverctl region takeover`", "`failoverctl region takeover`"),  # as an earlier release wrote it
    ],
)
def test_a_command_addresses_the_same_cluster_and_node_in_any_prose(
    command: str, expected: str, prose: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert shown(prose.format(command), monkeypatch) == (prose.format(expected),) * 2


@pytest.mark.parametrize("remedy", [NoWritePermission.remedy, WitnessUnreachable.remedy])
def test_a_partner_that_is_not_found_keeps_its_placeholder(remedy: str) -> None:
    write("all/copy", "dr", "eu-west-1")  # now two fit

    with hints.given(["all/shop"]):
        found = printable(remedy)

    assert "_INVENTORY region " in found
    assert "my dr" not in found


@pytest.mark.parametrize(
    "stated",
    [
        {"inventory": "../../far/dr"},
        {"inventory": "{{ inventory_dir }}/../../far/dr"},
        {"secrets_dir": "{{ inventory_dir }}/../../far/dr/.secrets"},
    ],
)
def test_the_inventory_may_say_where_the_partners_is(stated: dict[str, str]) -> None:
    write("all/shop", "shop", "eu-central-1", cluster="far", region="eu-west-1", **stated)
    write("far/dr", "far", "eu-west-1")

    assert hints.partner(["all/shop"]) == ("far/dr",)


def test_a_stated_inventory_of_another_cluster_is_not_used() -> None:
    write("all/shop", "shop", "eu-central-1", cluster="far", region="eu-west-1", inventory=".")

    assert hints.partner(["all/shop"]) == ()


def test_ansibles_default_inventory_has_a_partner_too() -> None:
    Path("ansible.cfg").write_text("[defaults]\ninventory = all/shop\n")

    assert printable(FOR_PARTNER) == "`primacy -i 'all/my dr' status`"


@pytest.mark.parametrize(
    ("played", "expected"), [("all/my dr", "all/shop"), ("all/namesake", "OTHER_INVENTORY")]
)
def test_a_playbook_of_another_cluster_means_its_own_partner(played: str, expected: str) -> None:
    with hints.given(["all/shop"]):
        assert printable(hints.addressed(FOR_PARTNER, [played])) == f"`primacy -i {expected} status`"


def test_a_typed_partner_is_repeated_and_its_failures_name_it(monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(**_: object) -> None:
        with hints.about(["all/namesake"]):
            raise Failure("PrimaryMissing", "see `primacy logs`", f"Then {FOR_PARTNER}.")

    monkeypatch.setattr(main.commands["teardown"], "callback", fail)

    output = CliRunner().invoke(main, "-i all/shop teardown --partner all/namesake").output

    assert "`primacy -i all/namesake logs`" in output
    assert "`primacy -i all/shop status`" in output  # the partner's partner


@pytest.mark.parametrize(
    ("name", "is_silence"), [("ClusterUnreadable", True), ("InventoryUnreadable", False)]
)
def test_a_region_whose_api_is_silent_leads_to_the_partner(
    name: str, is_silence: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fail(*_: object) -> None:
        raise InventoryUnreadable(name, "no answer", "Check your credentials.")

    monkeypatch.setenv("XDG_CACHE_HOME", str(Path.cwd()))
    monkeypatch.setattr(inventory, "_render", fail)

    output = CliRunner().invoke(main, "-i all/shop status").output

    assert ("`primacy -i 'all/my dr' status`" in output, hints.LOST_REGION in output) == (is_silence,) * 2
