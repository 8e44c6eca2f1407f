"""`./run measure --apply`: how long `plan`, `apply` and the quick commands take, beside the last release.

Each version builds the cluster that its own `primacy init --pooler pgpool` writes, in a new lab and with
plain Ansible. A long run is measured once, and a quick command gets the median of several.
"""

from __future__ import annotations

import json
import os
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

import yaml

from rehearsal.benchmarks import apply_table as table
from rehearsal.benchmarks.apply_delays import delayed
from rehearsal.benchmarks.delays import NONE, Delays
from rehearsal.cluster import ROOT, Cluster, without_speedups
from rehearsal.controller import Controller
from rehearsal.demos.demo import refuse_if_running
from rehearsal.errors import BuildFailed
from rehearsal.lab import Lab
from rehearsal.release import LAST, VERSIONS, Release

SETTING = "log_min_duration_statement"
EXTENSION = "citext"
NO_CHANGES = "with no changes"
BACKUP_S = 600.0
PAUSE_S = 600.0
PAUSED_RUNS = 3
START_RUNS = 9
COMPLETE = {"_PRIMACY_COMPLETE": "bash_complete", "COMP_WORDS": "primacy st", "COMP_CWORD": "1"}


@dataclass(frozen=True, slots=True)
class Ran:
    took_s: float
    stdout: str
    stderr: str


@dataclass(frozen=True, slots=True)
class Version:
    """One checkout with its lab, and its figures so far."""

    name: str
    controller: Controller
    environment: Mapping[str, str]
    times_s: dict[str, float] = field(default_factory=dict)

    @property
    def cluster(self) -> Cluster:
        return Cluster(self.controller.lab)

    def run(self, *words: str, program: str = "primacy", more: Mapping[str, str] | None = None) -> Ran:
        checkout = self.controller.checkout
        began = time.monotonic()
        done = subprocess.run(
            [str(checkout / ".venv/bin" / program), *words],
            cwd=checkout,
            env={**self.environment, **(more or {})},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
        )
        ran = Ran(time.monotonic() - began, done.stdout, done.stderr)
        self.require(done.returncode == 0, f"{program} {' '.join(words)} exited with {done.returncode}", ran)
        return ran

    def timed(self, figure: str, *words: str) -> Ran:
        ran = self.run(*words)
        self.record(figure, ran)
        return ran

    def record(self, figure: str, *runs: Ran) -> None:
        self.times_s[figure] = statistics.median(ran.took_s for ran in runs)
        print(f"{self.name}: {figure}: {table.seconds(self.times_s[figure])} s", flush=True)

    def require(self, holds: bool, otherwise: str, ran: Ran) -> None:
        if not holds:
            output = f"{ran.stdout[-2000:]}{ran.stderr[-2000:]}"
            raise BuildFailed(f"{self.name}: {otherwise}:\n{output}", hint="No figure of this run counts.")

    def require_no_changes(self, ran: Ran) -> None:
        self.require(NO_CHANGES in ran.stdout + ran.stderr, "an unchanged apply made changes", ran)

    def declare(self, file: str, **settings: object) -> None:
        (self.controller.variables / f"{file}.yml").write_text(yaml.safe_dump(settings))

    def answers(self, query: str, database: str = "postgres") -> set[str]:
        """Return what the nodes answer, once they have replayed everything."""
        self.cluster.wait_for_replay()
        return {self.cluster.query(node, query, database) for node in self.cluster.nodes()}


def report(lab_name: str, delays: Delays = NONE) -> None:
    lab = Lab(lab_name)
    refuse_if_running(lab)
    release = Release(LAST)
    release.install()

    # Today's comes first, because it is the one that may fail.
    with _built("today", Controller(ROOT, lab), delays) as now:
        _measure_start(now)
        _measure_runs(now, has_receipts=True)
        _measure_after_pause(now)
        _measure_databases(now)
    with _built(VERSIONS[LAST], Controller(release.place, lab), delays) as then:
        _measure_runs(then, has_receipts=False)
        _measure_after_pause(then)

    print(f"\nAWS delays: {delays.describe() or 'none'}.\n")
    print(*table.lines(then.times_s, now.times_s), sep="\n")


@contextmanager
def _built(name: str, controller: Controller, delays: Delays) -> Iterator[Version]:
    lab = controller.lab
    lab.up(sys.stderr)
    try:
        inherited = without_speedups(lab.environment())
        with delays.injected(lab), delayed(inherited["AWS_ENDPOINT_URL"], delays) as url:
            own = {
                "AWS_ENDPOINT_URL": url,
                "ANSIBLE_INVENTORY": str(lab.own_inventory),
                "PATH": f"{controller.checkout}/.venv/bin:{inherited['PATH']}",
                "XDG_CACHE_HOME": str(lab.secrets.with_name("cache")),  # empty, as a new user's
            }
            version = Version(name, controller, inherited | own)
            controller.init("--pooler=pgpool")
            version.timed(table.BUILD, "apply")

            primary = version.cluster.wait_until_healthy(3)["holder"]
            # Otherwise the timer would take the first backup during a measurement.
            lab.execute(primary, "systemctl", "start", "failover-backup", timeout_s=BACKUP_S)
            yield version
    finally:
        lab.down()


def _measure_start(version: Version) -> None:
    """The three take turns, so that a change of the machine's speed affects them alike."""
    runs: dict[str, list[Ran]] = {table.CLICK: [], table.HELP: [], table.COMPLETION: []}
    for _ in range(START_RUNS):
        runs[table.CLICK].append(version.run("-c", "import click", program="python"))
        runs[table.HELP].append(version.run("--help"))
        runs[table.COMPLETION].append(version.run(more=COMPLETE))

    for figure, made in runs.items():
        version.require(figure == table.CLICK or "status" in made[-1].stdout, "status is missing", made[-1])
        version.record(figure, *made)


def _measure_runs(version: Version, *, has_receipts: bool) -> None:
    """A part gets its receipt from a run in which it changes nothing. Those runs have their own figures."""
    if has_receipts:
        version.require_no_changes(version.timed(table.AFTER_BUILD, "apply"))
    version.require_no_changes(version.timed(table.of("apply", table.UNCHANGED), "apply"))
    version.timed(table.of("plan", table.UNCHANGED), "plan", "--exit-code")

    version.declare("tuning", postgresql_settings={SETTING: "250ms"})
    _measure_change(version, table.SETTING, SETTING, f"show {SETTING}", "250ms")
    if has_receipts:
        version.require_no_changes(version.timed(table.AFTER_SETTING, "apply"))

    roles = [{"name": name, "password_file": name} for name in ("app", "billing")]
    version.declare("roles", postgresql_roles=roles)
    count = "select count(rolpassword) from pg_authid where rolname = 'billing'"
    _measure_change(version, table.ROLE, "billing", count, "1")


def _measure_change(version: Version, change: str, name: str, query: str, expected: str) -> None:
    planned = version.timed(table.of("plan", change), "plan", "--json")
    version.require(name in str(json.loads(planned.stdout)["changes"]), f"the plan lacks {name}", planned)
    version.require(expected not in version.answers(query), f"the plan has applied {name}", planned)

    applied = version.timed(table.of("apply", change), "apply")
    version.require(version.answers(query) == {expected}, f"{name} did not reach every node", applied)


def _measure_after_pause(version: Version) -> None:
    """Of what a command leaves, only the cache's files expire in that time.

    Today's SSH connections last longer than the pause, and the last release keeps none.
    """
    written = yaml.safe_load((version.controller.variables / "cluster.yml").read_text())
    expected = {
        "status": version.cluster.primary(),
        "dsn": written["primacy_vip_writer"],
        "config show": SETTING,
    }
    for command, text in expected.items():
        version.run(*command.split())
        runs = []
        for _ in range(PAUSED_RUNS):
            age(Path(version.environment["XDG_CACHE_HOME"], "primacy"), PAUSE_S)
            runs.append(ran := version.run(*command.split()))
            version.require(text in ran.stdout, f"{command} does not show {text}", ran)
        version.record(table.after_pause(command), *runs)


def age(cache: Path, by_s: float) -> None:
    """Make the files in this directory older."""
    for file in filter(Path.is_file, cache.iterdir()):
        found = file.stat()
        os.utime(file, (found.st_atime - by_s, found.st_mtime - by_s))


def _measure_databases(version: Version) -> None:
    for figure, count in ((table.ONE_DATABASE, 1), (table.MANY_DATABASES, table.DATABASES)):
        names = ["app", *(f"tenant{number}" for number in range(1, count))]
        version.declare(
            "databases",
            postgresql_databases=[{"name": name, "owner": "app"} for name in names],
            postgresql_extensions=[{"name": EXTENSION, "database": name} for name in names],
        )
        made = version.run("apply")
        owned = version.answers("select count(*) from pg_database where datdba = 'app'::regrole")
        version.require(owned == {str(count)}, f"the nodes have {owned} databases, not {count}", made)
        has_it = version.answers("select 'a'::citext = 'A'", names[-1])
        version.require(has_it == {"t"}, f"{names[-1]} lacks {EXTENSION}", made)

        version.run("apply")  # writes the receipts
        version.cluster.settle()
        version.require_no_changes(version.timed(figure, "apply"))
