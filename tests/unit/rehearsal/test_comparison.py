"""The benchmark page is generated from the raw runs beside it, and says where the peer is ahead."""

from __future__ import annotations

import json
import os

import pytest

from rehearsal.benchmarks import busy, comparison, comparison_page, machine
from rehearsal.cluster import ROOT
from rehearsal.scenarios.floor import spans_s

PAGE = ROOT / "docs/reference/benchmarks.md"


def runs() -> dict:
    return json.loads(PAGE.with_suffix(".json").read_text())


def test_page_and_plot_are_those_of_the_raw_runs() -> None:
    assert PAGE.read_text() == comparison_page.text(runs(), PAGE.stem)
    assert PAGE.with_suffix(".svg").read_text() == comparison_page.plot(runs())


@pytest.mark.parametrize(("outage_s", "is_ahead"), [(0.01, True), (99.0, False)])
def test_a_row_is_named_if_the_peer_is_quicker(outage_s: float, is_ahead: bool) -> None:
    changed = runs()
    for step in (step for one in changed["measured"] if one["stack"] == "patroni" for step in one["steps"]):
        step["outage_s"] = outage_s

    assert ("switchover: outage" in comparison_page.where_a_peer_is_ahead(changed)) == is_ahead


@pytest.mark.parametrize(
    ("peer_rewound", "ahead"), [(False, []), (True, ["power loss: rejoins that needed pg_rewind"])]
)
def test_a_rewind_is_compared_only_with_a_rewind(peer_rewound: bool, ahead: list[str]) -> None:
    def column(stack: str, *rejoins: tuple[float, bool]) -> dict:
        steps = [{"name": "power_loss", "outage_s": 1, "rejoined_s": s, "rewound": r} for s, r in rejoins]
        return {"stack": stack, "profile": "", "nodes": 3, "steps": steps}

    measured = [column("pgpool", (4, False), (4, False), (8, True)), column("patroni", (7, peer_rewound))]

    assert list(comparison_page.where_a_peer_is_ahead({"measured": measured})) == ahead


@pytest.mark.parametrize(("total", "turns"), [(1, [1]), (3, [1, 1, 1]), (7, [3, 2, 2])])
def test_the_runs_are_spread_over_the_turns(total: int, turns: list[int]) -> None:
    assert comparison.runs_by_turn(total) == turns


@pytest.mark.parametrize(("values", "is_shown"), [((2, 7), True), ((-2, 7), False), ((-7, -2), True)])
def test_a_figure_whose_range_includes_zero_is_left_out(values, is_shown) -> None:
    readings = {"cost": [{"what": "added, %", "value": value} for value in values]}

    assert any(comparison_page.other_rows({"measured": [{"nodes": 3, "readings": readings}]})) == is_shown


@pytest.mark.parametrize(("parent", "cpu_s"), [(11, 0), (1, 4)])
def test_only_processes_that_do_not_descend_from_ours_count_as_other_work(tmp_path, parent, cpu_s) -> None:
    second = f" {os.sysconf('SC_CLK_TCK')}"
    for pid, its_parent in {1: 0, 10: 1, 11: 10, 12: parent}.items():
        (tmp_path / str(pid)).mkdir()
        (tmp_path / f"{pid}/stat").write_text(f"{pid} (a) b) S {its_parent}{' 0' * 9}{second * 4} 20 0")

    assert machine.cpu_s_outside({10}, tmp_path) == cpu_s


@pytest.mark.parametrize(
    ("messages", "floor_s"),
    [
        (["received fast shutdown request", "shutting down", "database system is shut down"], 2.0),
        (
            [
                "received fast shutdown request",
                "received immediate shutdown request",
                "database system is shut down",
            ],
            2.0,
        ),
        (["received immediate shutdown request", "database system is shut down"], 1.0),
        (["received promote request", "database system is ready to accept connections"], 1.0),
        (["received promote request", "database system is ready to accept read-only connections"], 0.0),
    ],
)
def test_the_floor_is_the_time_of_postgresqls_own_stop_and_promotion(messages, floor_s) -> None:
    assert (
        spans_s(f"{100 + at}.0 db1 postgres[7]: LOG:  {text}" for at, text in enumerate(messages)) == floor_s
    )


@pytest.mark.parametrize(
    ("after", "regained_at"),
    [([100, 100, 100], 10.5), ([5, 95, 5, 5, 90, 90], 13.0), ([89, 89, 89, 89], None), ([100, 100], None)],
)
def test_throughput_is_regained_when_it_lasts(after, regained_at) -> None:
    rates = [(1.0, 20.0), (2.0, 100.0), (3.0, 100.0), *((11.0 + n, rate) for n, rate in enumerate(after))]

    assert busy.regained(rates, fault_at=3.5, served_at=10.5) == regained_at
