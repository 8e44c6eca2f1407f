"""The benchmark page is generated from the raw runs beside it, and says where the peer is ahead."""

from __future__ import annotations

import json
import os
from dataclasses import asdict

import pytest

from rehearsal.benchmarks import busy, comparison, comparison_page, delays, machine, parts
from rehearsal.benchmarks.figures import Measured
from rehearsal.cluster import ROOT
from rehearsal.peers import faults
from rehearsal.scenarios.floor import spans_s
from rehearsal.scenarios.steps import StepResult

PAGE = ROOT / "docs/reference/benchmarks.md"


def column(profile: str, names=faults.STEPS, **fields) -> dict:
    further = {"patient_outage_s": 1.0, "slow_s": 1.0, "alone": 0, "rewound": False}
    steps = tuple(StepResult(name, 1.0, **further) for name in names for _ in range(7))
    versions = dict.fromkeys(("host", "postgresql", "agent", "kernel", "patroni", "etcd"), "1")
    one = Measured(profile, steps, versions, "quorum", **({"nodes": 3, "delays": delays.ASSUMED} | fields))
    return json.loads(json.dumps(asdict(one)))


def runs() -> dict:
    measured = [
        column("balanced"),
        column("balanced", comparison.CLEAN_FAULTS, lists_nodes=True),
        *(column(name, steps, stack="patroni") for name, steps in comparison.PATRONIS_STEPS.items()),
        column("balanced", ["power_loss"], nodes=2),
    ]
    return comparison_page.report("./run measure", measured, ok=True)


@pytest.mark.xfail(strict=True, reason="the page has the runs of 0.4.0, until `--peer patroni` is repeated")
def test_page_and_plot_are_those_of_the_raw_runs() -> None:
    raw = json.loads(PAGE.with_suffix(".json").read_text())

    assert PAGE.read_text() == comparison_page.text(raw, PAGE.stem)
    assert PAGE.with_suffix(".svg").read_text() == comparison_page.plot(raw)


def test_each_client_and_each_setting_of_the_peer_has_a_column() -> None:
    head, _, *rows = comparison_page.comparison(runs()).splitlines()

    assert head.endswith(
        "| Primacy, virtual IP | Primacy, list of nodes | Patroni, defaults | Patroni, best |"
    )
    assert "| slow volume: time with slow commits, s |  | 1.0 (1.0-1.0) | - | - | 1.0 (1.0-1.0) |" in rows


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
    def with_rejoins(stack: str, *rejoins: tuple[float, bool]) -> dict:
        steps = [{"name": "power_loss", "outage_s": 1, "rejoined_s": s, "rewound": r} for s, r in rejoins]
        return {"stack": stack, "profile": "", "lists_nodes": False, "nodes": 3, "steps": steps}

    measured = [
        with_rejoins("pgpool", (4, False), (4, False), (8, True)),
        with_rejoins("patroni", (7, peer_rewound)),
    ]

    assert list(comparison_page.where_a_peer_is_ahead({"measured": measured})) == ahead


def test_commits_lost_to_a_timeout_have_their_own_row_and_count_nowhere_else() -> None:
    changed = runs()
    for step in (step for one in changed["measured"] for step in one["steps"]):
        step["lost"] = 1000 if step["name"] == "isolated" else 0

    page = comparison_page.text(changed, "page")

    assert "| isolated: acknowledged writes lost |  | 7000 in 7 runs |" in page
    assert "other runs: Primacy in `quorum` 0, Patroni 0" in page


@pytest.mark.parametrize(
    ("chosen", "options"),
    [
        (delays.NONE, []),
        (delays.ASSUMED, ["--aws-delays"]),
        (delays.Delays(every_call_s=1, routes_s=20), ["--slow-api 1", "--late-routes 20"]),
        (delays.Delays(0, 0.01, 0.3, 0), ["--aws-delays", "--late-routes 0"]),
    ],
)
def test_a_page_names_the_options_that_repeat_its_delays(chosen: delays.Delays, options: list[str]) -> None:
    assert chosen.options() == options


@pytest.mark.parametrize(("total", "turns"), [(1, [1]), (3, [1, 1, 1]), (7, [3, 2, 2])])
def test_the_runs_are_spread_over_the_turns(total: int, turns: list[int]) -> None:
    assert comparison.runs_by_turn(total) == turns


def part(outage_s: float, stack: str = "pgpool", double: int = 0) -> Measured:
    step = StepResult("power_loss", outage_s, acked=1, lost=0, double=double, rejoined_s=1)
    return Measured("balanced", (step,), {}, stack=stack, other_cores=outage_s)


@pytest.mark.parametrize(
    ("subject", "max_age_s", "outages_s"), [("same", 99, [1, 2]), ("other", 99, [2]), ("same", 0, [2])]
)
def test_an_interrupted_comparison_continues_only_with_recent_parts_of_the_same_code(
    tmp_path, monkeypatch, subject, max_age_s, outages_s
) -> None:
    monkeypatch.setattr(parts, "MAX_AGE_S", max_age_s)
    parts.Parts(tmp_path / "parts.json", "same").add(part(1), "ours", "first")

    continued = parts.Parts(tmp_path / "parts.json", subject)
    continued.add(part(2), "ours", "second")

    (column,) = continued.columns()
    assert [step["outage_s"] for step in column["steps"]] == outages_s
    assert (continued.has("ours", "first"), column["other_cores"]) == (1 in outages_s, 2)


@pytest.mark.parametrize(("stack", "is_safe"), [("pgpool", False), ("patroni", True)])
def test_an_unsafe_run_of_ours_still_counts_after_an_interruption(tmp_path, stack, is_safe) -> None:
    parts.Parts(tmp_path / "parts.json", "same").add(part(1, stack, double=1), "one")

    assert parts.Parts(tmp_path / "parts.json", "same").is_safe == is_safe


def test_a_short_comparison_keeps_the_rows_without_a_peer_and_their_date(tmp_path) -> None:
    before = runs()
    page = tmp_path / "page.md"
    comparison_page.write(before | {"date": "2001-02-03"}, page)
    compared = [one for one in before["measured"] if one["nodes"] == 3 and one["steps"]]

    for _ in range(2):
        kept = comparison_page.earlier_without_a_peer(page)
        comparison_page.write(comparison_page.report("--short", compared + kept, ok=True), page)

    after = json.loads(page.with_suffix(".json").read_text())
    assert list(comparison_page.other_rows(after)) == list(comparison_page.other_rows(before)) != []
    assert "2001-02-03" in page.read_text()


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
