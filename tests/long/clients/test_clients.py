"""What real clients can do directly they can do through each pooler, or the pooling page says what helps.

WRITE_PAGE=1 writes the page's table from the run instead of comparing them.
"""

from __future__ import annotations

import json
import os
from collections.abc import Iterator, Sequence

import pytest

from rehearsal.cluster import ROOT
from tests.lab import labs
from tests.lab.conftest import SPEC

from .bench import POOL_PORT, SERVER_PORT, Bench
from .limits import POOLERS, WRITER, Answers, Variables, differences, limits_of, surprises, table

pytestmark = pytest.mark.long

PAGE = ROOT / "docs/reference/poolers.md"
BEGIN, END = "<!-- clients -->", "<!-- /clients -->"


class Poolers:
    """Answers through a pooler with given inventory variables. Each case runs once per configuration."""

    def __init__(self, bench: Bench) -> None:
        self.bench = bench
        self.applied: Variables | None = None
        self.known: dict[str, Answers] = {}

    def answers(self, variables: Variables, cases: Sequence[str]) -> Answers:
        known = self.known.setdefault(json.dumps(variables, sort_keys=True), {})
        missing: dict[str, list[str]] = {}
        for client, name in (case.split(".") for case in cases if case not in known):
            missing.setdefault(client, []).append(name)
        if missing and variables != self.applied:
            self.bench.play(variables)
            self.applied = variables
        for client, names in missing.items():
            known |= self.bench.run(client, POOL_PORT, names)
        return {case: known[case] for case in cases}


@pytest.fixture(scope="module")
def bench(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Bench]:
    with labs.copy_of(SPEC, f"{labs.LAB}-clients") as cluster:
        bench = Bench(cluster, tmp_path_factory.mktemp("clients"))
        bench.create_roles()
        yield bench


@pytest.fixture(scope="module")
def direct(bench: Bench) -> Answers:
    found: Answers = {}
    for client in bench.clients:
        answers = bench.run(client, SERVER_PORT)
        assert answers, f"{client} has no cases"
        found |= answers
    assert {case: answer for case, answer in found.items() if answer.startswith("failed")} == {}
    return found


@pytest.fixture(scope="module")
def poolers(bench: Bench) -> Poolers:
    return Poolers(bench)


@pytest.mark.parametrize("pooler", POOLERS)
def test_exactly_the_known_limits_differ(poolers: Poolers, direct: Answers, pooler: str) -> None:
    assert surprises(pooler, direct, poolers.answers(POOLERS[pooler], list(direct))) == {}


@pytest.mark.parametrize("pooler", POOLERS)
def test_each_remedy_helps(poolers: Poolers, direct: Answers, pooler: str) -> None:
    remaining: Answers = {}
    for limit in limits_of(pooler):
        remedy = limit.remedy
        if remedy is not WRITER:  # which the fixture `direct` has shown
            base = {} if "primacy_pooler" in remedy.variables else POOLERS[pooler]
            cases = [remedy.instead] if remedy.instead else limit.cases
            remaining |= differences(direct, poolers.answers({**base, **remedy.variables}, cases))

    assert remaining == {}


def test_the_page_has_the_table_of_this_run(bench: Bench, poolers: Poolers, direct: Answers) -> None:
    pooled = {pooler: poolers.answers(variables, list(direct)) for pooler, variables in POOLERS.items()}
    assert not any(surprises(pooler, direct, answers) for pooler, answers in pooled.items())
    made = table(direct, pooled, {package: bench.version_of(package) for package in ("pgpool2", "pgbouncer")})
    before, _, rest = PAGE.read_text().partition(BEGIN)
    written, end, after = rest.partition(END)
    assert end, f"{PAGE} lacks {BEGIN} or {END}"

    if os.environ.get("WRITE_PAGE"):
        PAGE.write_text(f"{before}{BEGIN}\n{made}\n{END}{after}")
    else:
        assert written.strip() == made
