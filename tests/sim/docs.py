"""Generate the table of planted bugs in docs/development/simulation.md from the mutants and their seeds."""

from __future__ import annotations

from pathlib import Path

from tests.sim.mutants import caught, load, names

PAGE = Path(__file__).parents[2] / "docs/development/simulation.md"
BEGIN, END = "<!-- planted: begin -->\n", "<!-- planted: end -->\n"


def table() -> str:
    seeds = caught()
    rows = ["| mutant | rule | bug | seed | caught by |\n", "|---|---|---|---|---|\n"]
    for name in names():
        mutant, catch = load(name), seeds.get(name)
        seed, checks = (catch.seed, [f"`{c}`" for c in catch.checks]) if catch else ("none", ["nothing yet"])
        rows.append(f"| `{name}` | {mutant.rule} | {mutant.wrong} | {seed} | {', '.join(checks)} |\n")
    return "".join(rows)


def with_table(text: str) -> str:
    before, rest = text.split(BEGIN)
    after = rest.split(END)[1]
    return f"{before}{BEGIN}{table()}{END}{after}"


def write_table() -> None:
    PAGE.write_text(with_table(PAGE.read_text()))
