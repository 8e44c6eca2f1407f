"""The names of the figures of `./run measure --apply`, their goals, and the table that compares them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from rehearsal.release import LAST, VERSIONS

BUILD = "first build"
UNCHANGED = "unchanged"
SETTING = "one setting"
ROLE = "one new role"
AFTER_BUILD = "`apply` after the first build"
AFTER_SETTING = "`apply` after that of one setting"
ONE_DATABASE = "one database with an extension"
DATABASES = 200
MANY_DATABASES = f"{DATABASES} databases with an extension"
HELP = "`--help`"
COMPLETION = "completion"
CLICK = "`python -c 'import click'`"


def of(command: str, case: str) -> str:
    return f"`{command}`, {case}"


def after_pause(command: str) -> str:
    return of(command, "after ten minutes")


# As shares of the same figure of the last release.
GOALS = {
    BUILD: 0.7,
    **{of(command, UNCHANGED): 1 / 9 for command in ("apply", "plan")},
    **{of(command, change): 1 / 5 for change in (SETTING, ROLE) for command in ("plan", "apply")},
    **{after_pause(command): 1 / 5 for command in ("status", "dsn", "config show")},
}
# As multiples of another of today's figures.
OWN_GOALS = {MANY_DATABASES: (ONE_DATABASE, 1.5), HELP: (CLICK, 3.0), COMPLETION: (CLICK, 3.0)}


def lines(then: Mapping[str, float], now: Mapping[str, float]) -> Iterator[str]:
    """Yield a Markdown table from the seconds of the last release and today's."""

    def row(name: str, against: str, floor_s: float, goal: float | None) -> str:
        ratio = now[name] / floor_s
        verdict = "none" if goal is None else f"{goal:.2f}, {'met' if ratio <= goal else 'missed'}"
        return f"| {name} | {seconds(now[name])} | {against} | {seconds(floor_s)} | {ratio:.2f} | {verdict} |"

    yield "| run | today, s | against | that, s | ratio | goal |"
    yield "|---|---|---|---|---|---|"
    for name, goal in GOALS.items():
        yield row(name, VERSIONS[LAST], then[name], goal)
    for name, (other, goal) in OWN_GOALS.items():
        yield row(name, other, now[other], goal)
    for name in (AFTER_BUILD, AFTER_SETTING):  # these runs write the receipts
        yield row(name, f"{VERSIONS[LAST]}, {UNCHANGED}", then[of("apply", UNCHANGED)], None)


def seconds(value: float) -> str:
    return f"{value:.2f}" if value < 10 else f"{value:.1f}"
