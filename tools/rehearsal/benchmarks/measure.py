"""`./run measure`: repeat each fault, and report medians and ranges."""

from __future__ import annotations

import json
import sys
import time
from collections.abc import Callable, Iterator
from dataclasses import asdict, dataclass, replace
from pathlib import Path

from rich.console import Console
from rich.table import Table

from failover_agent.core.failover.crash_loops import IN_A_ROW_S
from primacy.cli.commands.init import files as init_files
from rehearsal.benchmarks import (
    aws_s3,
    backups,
    blue_green,
    busy,
    cost,
    data,
    figures,
    major_upgrade,
    migration,
    monitor,
    overhead,
    page,
    regions,
    replicas,
    resets,
    series,
    size,
    updates,
)
from rehearsal.benchmarks.delays import NONE, Delays
from rehearsal.benchmarks.figures import Measured
from rehearsal.benchmarks.machine import OtherWork
from rehearsal.benchmarks.series import Reading
from rehearsal.clients import load
from rehearsal.clients.recorder import DEFAULT_SETTINGS, SHORT_TIMEOUTS, Recorder, listing
from rehearsal.cluster import CHANGE_S, ORDER_S, Cluster, ClusterSpec
from rehearsal.demos.demo import KEPT, build, refuse_if_running
from rehearsal.demos.progress import ProgressReport
from rehearsal.demos.scenario import read_versions
from rehearsal.lab import Lab
from rehearsal.pair import EGRESS
from rehearsal.release import LAST, Release
from rehearsal.scenarios.black_hole import large_packets_lost
from rehearsal.scenarios.disturbances import DISTURBANCES, DisturbanceResult, disturb
from rehearsal.scenarios.faults import (
    agent_stopped,
    backend_killed,
    cut_off,
    disk_full,
    host_paused,
    postmaster_killed,
    slow_fence,
    standby_lost,
    storage_hung,
    throttled_power_loss,
)
from rehearsal.scenarios.floor import read_floor_s
from rehearsal.scenarios.isolation import isolated
from rehearsal.scenarios.monitors import power_loss_monitors_disk_full, power_loss_monitors_stopped
from rehearsal.scenarios.phases import has_rewound
from rehearsal.scenarios.sealing import replay_blocked
from rehearsal.scenarios.slow_volume import slow_volume
from rehearsal.scenarios.steps import StepResult, TestRun, power_loss, switchover
from rehearsal.waiting import wait_until

LAB = "measure"
STILL_S = 60.0
INIT_GIB = 20
LONG_RUNS_MAX = 1  # of the faults that take a minute each, unless --only names them
REPORT_AGE_S = 5.0  # by this much, another node can understate the time since its crash

Perform = Callable[[TestRun], StepResult]

STEPS: dict[str, Perform] = {
    "power_loss": power_loss,
    "postmaster_killed": postmaster_killed,
    "cut_off": cut_off,
    "switchover": lambda run: switchover(run, to=run.cluster.successor()),
    "agent_stopped": agent_stopped,
    "host_paused": host_paused,
    "backend_killed": backend_killed,
    "large_packets_lost": large_packets_lost,
    "isolated": isolated,
    "slow_volume": slow_volume,
    "storage_hung": storage_hung,
    "disk_full": disk_full,
    "replay_blocked": replay_blocked,
    "slow_fence": slow_fence,
    "standby_lost": standby_lost,
    "throttled_power_loss": throttled_power_loss,
    "power_loss_monitors_stopped": power_loss_monitors_stopped,
    "power_loss_monitors_disk_full": power_loss_monitors_disk_full,
}
LONG = ("agent_stopped", "host_paused")
DEFAULT = tuple(STEPS)[:6]
KINDS = (*STEPS, *DISTURBANCES)
SERIES = {
    "cost": overhead.measure,
    "backups": backups.measure,
    "monitor": monitor.measure,
    "resets": resets.measure,
    "busy": busy.measure,
    "s3": aws_s3.measure,
    "migrate": migration.measure,
}
PLAYBOOK_SERIES = {
    "updates": updates.measure,
    "major_upgrade": major_upgrade.measure,
    "blue_green": blue_green.measure,
    "replicas": replicas.measure,
    "region": regions.measure,
    "size": size.measure,
}


@dataclass(frozen=True, slots=True)
class Request:
    """The options of `./run measure`."""

    runs: int = 5
    nodes: int = 2
    profiles: tuple[str, ...] = ("fast", "balanced")
    lab: str = LAB
    mode: str = ""  # empty: the playbooks' default for so many nodes
    only: tuple[str, ...] = ()  # of KINDS; empty: DEFAULT
    still_s: float = STILL_S
    keep: bool = False  # reuse a running cluster, and leave it running
    cost: bool = False  # also measure the idle cluster's resource use
    pooler: str = ""  # a second client writes through this pooler
    stack: str = "pgpool"
    data: tuple[float, ...] = ()  # sizes in GB
    backups: bool = False
    timings: tuple[tuple[str, float], ...] = ()  # override each profile's
    monitor: bool = False
    updates: bool = False
    major_upgrade: bool = False
    resets: bool = False
    busy: bool = False
    s3: bool = False
    migrate: bool = False
    replicas: bool = False
    blue_green: bool = False
    region: bool = False
    size: bool = False
    production: bool = False  # with backups and CloudWatch, as `primacy init --production` writes
    last_release: bool = False  # then repeat everything on a cluster of the last release
    init: bool = False  # with all the settings that `primacy init --production` writes
    delays: Delays = NONE
    short_timeouts: bool = False  # the client notices a dead server without our resets
    lists_nodes: bool = False  # the client needs no virtual IP

    @property
    def two_versions(self) -> bool:
        return self.major_upgrade or self.blue_green or self.migrate

    @property
    def series(self) -> tuple[str, ...]:
        """The requested keys of SERIES and PLAYBOOK_SERIES, and `data`."""
        return tuple(name for name in (*SERIES, *PLAYBOOK_SERIES, "data") if getattr(self, name))

    def command(self) -> str:
        words = [f"./run measure --runs {self.runs} --nodes {self.nodes}"]
        words += [f"--stack {self.stack}"] if self.stack != "pgpool" else []
        words += [f"--mode {self.mode}"] if self.mode else []
        words += [f"--profile {profile}" for profile in self.profiles]
        words += [f"--still {self.still_s:g}"] if self.still_s != STILL_S else []
        words += ["--calm"] if self.only == tuple(DISTURBANCES) else [f"--only {name}" for name in self.only]
        words += [f"--pooler {self.pooler}"] if self.pooler else []
        words += [f"--{name.replace('_', '-')}" for name in self.series if name != "data"]
        words += [f"--data {size_gb:g}" for size_gb in self.data]
        words += ["--production"] if self.production else []
        words += ["--init"] if self.init else []
        words += self.delays.options()
        words += ["--last-release"] if self.last_release else []
        return " ".join([*words, "--page FILE"])

    def runs_of(self, name: str) -> int:
        if name == "slow_volume":
            return 1
        return self.runs if self.only or name not in LONG else min(self.runs, LONG_RUNS_MAX)


def measure(asked: Request, json_file: Path | None, page_file: Path | None) -> bool:
    """Repeat every step under each profile in turn, on one cluster. True if no run was unsafe."""
    lab = Lab(asked.lab)
    if not asked.keep:
        refuse_if_running(lab)
    if asked.last_release:
        Release(LAST).install()
    cluster, measured = Cluster(lab), list[Measured]()
    try:
        lab.up(sys.stderr, pgdg=asked.two_versions)
        for profile in asked.profiles:
            prepare(cluster, asked, profile)
            measured.append(measure_profile(cluster, asked, profile))
        if asked.last_release:
            prepare_with_release(cluster, asked, asked.profiles[0], LAST)
            measured.append(measure_profile(cluster, asked, asked.profiles[0], LAST))
    finally:
        if not asked.keep:
            lab.down()
    for one in measured:
        show(Console(), one)
    for said in figures.missed(measured):
        print(f"Target missed: {said}.")
    ok = all(one.good for one in measured)
    if json_file is not None:
        report = {"asked": asdict(asked), "measured": [asdict(one) for one in measured], "ok": ok}
        json_file.write_text(json.dumps(report, indent=2) + "\n")
    if page_file is not None:
        before = page_file.read_text() if page_file.exists() else ""
        part = figures.as_part(measured, asked.command(), asked.nodes)
        page_file.write_text(page.put(before, figures.title(measured, asked.nodes), part))
    return ok


def spec_of(asked: Request, profile: str) -> ClusterSpec:
    """Return the cluster that the request needs."""
    is_loaded = set(asked.only) & set(DISTURBANCES)
    connections = load.CONNECTIONS if is_loaded or asked.monitor else 0
    monitoring = ("cloudwatch",) if asked.production else ()
    spec = ClusterSpec(
        asked.nodes,
        asked.stack,
        asked.mode,
        profile,
        max_connections=connections,
        pooler=asked.pooler or ("pgbouncer" if asked.resets or asked.blue_green else ""),
        pool_vip=resets.POOL_VIP if asked.resets or asked.blue_green else "",
        variables={"pgbouncer_pool_mode": "transaction"}
        if asked.blue_green
        else EGRESS
        if asked.region
        else {},
        settings=busy.SETTINGS if asked.busy else {},
        timings=dict(asked.timings),
        backup=asked.production or asked.monitor or asked.replicas or asked.region or asked.size,
        monitoring=("prometheus", "cloudwatch") if asked.monitor else monitoring,
        upgradable_to=major_upgrade.TO_VERSION if asked.two_versions else 0,
        s3_bucket=aws_s3.BUCKET if asked.s3 else "",
    )
    if asked.data:
        spec = replace(spec, backup=True, variables={**spec.variables, **data.variables(asked.data)})
    return _as_init_writes(spec) if asked.init else spec


def _as_init_writes(spec: ClusterSpec) -> ClusterSpec:
    """Add the settings of `primacy init --production`, except the network and the missing client host."""
    types = {"db": "m7i.large", "app": "t3.small", "nat": "t3.micro"}
    variables = {
        **init_files.of_database(types, INIT_GIB, is_production=True),
        **init_files.of_software(spec.pooler or "none", spec.stack),
        **init_files.of_alerts([], init_files.MONITORING),
        **init_files.MONITORING,
        "primacy_app_host": True,
        "postgresql_wal_level": "replica",  # the default, which the lab's inventory changes
        **spec.variables,
    }
    return replace(spec, pool_vip=resets.POOL_VIP if spec.pooler else "", variables=variables)


def prepare(cluster: Cluster, asked: Request, profile: str) -> None:
    """Build the cluster in a running lab. On a running cluster, this changes only what differs."""
    build(cluster, spec_of(asked, profile), ProgressReport(Console(stderr=True)))
    _take_the_first_backup(cluster, asked)


def prepare_with_release(cluster: Cluster, asked: Request, profile: str, release: str) -> None:
    """Start a new lab, and let the commit `release` build the cluster: its agents cannot run today's."""
    spec = spec_of(asked, profile)
    cluster.lab.down()
    cluster.lab.up(sys.stderr, pgdg=asked.two_versions)
    Release(release).build(cluster.lab, spec)
    cluster.wait_until_healthy(spec.nodes)
    _take_the_first_backup(cluster, asked)


def _take_the_first_backup(cluster: Cluster, asked: Request) -> None:
    """Otherwise it would run during a measurement."""
    if asked.production or asked.init or asked.data:
        cluster.lab.execute(cluster.primary(), "systemctl", "start", "failover-backup", timeout_s=CHANGE_S)


def measure_profile(cluster: Cluster, asked: Request, profile: str, release: str = "") -> Measured:
    """Run everything requested on a prepared cluster, which has the agents of `release`, if any."""
    story = ProgressReport(Console(stderr=True))
    spec = spec_of(asked, profile)
    other_work = OtherWork.now(asked.lab)
    with asked.delays.injected(cluster.lab):
        spent = cost.measure(cluster, spec.nodes) if asked.cost else None
        done = list(repeat(cluster, spec, asked, story)) if asked.only or not asked.series else []
        readings = {name: tuple(read(cluster, spec, name, asked, story)) for name in asked.series}
    return Measured(
        profile,
        tuple(one for one in done if isinstance(one, StepResult)),
        read_versions(cluster.lab),
        cluster.mode(),
        tuple(one for one in done if isinstance(one, DisturbanceResult)),
        spent,
        asked.stack,
        readings,
        asked.nodes,
        other_work.cores_until_now(asked.lab),
        release,
        asked.delays,
        asked.lists_nodes,
    )


def read(
    cluster: Cluster, spec: ClusterSpec, name: str, asked: Request, story: ProgressReport
) -> Iterator[Reading]:
    """Run one of SERIES and yield its readings."""
    if name == "backups":
        story.say("loading data, then enabling backups")
        backups.fill(cluster)
        log = KEPT / f"{cluster.lab.name}-backup.log"
        cluster.play("backup.yml", spec, lambda _: None, log, "-e", json.dumps(backups.SETTINGS))
    if name == "data":
        readings = data.measure(cluster, spec, asked.data, asked.runs, story.say)
    elif name in PLAYBOOK_SERIES:
        readings = PLAYBOOK_SERIES[name](cluster, spec, asked.runs, story.say)
    else:
        readings = SERIES[name](cluster, spec.nodes, asked.runs)
    for reading in readings:
        story.say(f"{reading.what}: {reading.value:.1f}")
        yield reading


def repeat(
    cluster: Cluster, spec: ClusterSpec, asked: Request, story: ProgressReport
) -> Iterator[StepResult | DisturbanceResult]:
    """Run the requested steps and disturbances, each time on a healthy cluster and with new connections."""
    hosts = listing(cluster.nodes().values()) if asked.lists_nodes else ""
    conninfo = f"service=writer {SHORT_TIMEOUTS if asked.short_timeouts else DEFAULT_SETTINGS} {hosts}"
    mode = cluster.mode()
    crashed_at = 0.0
    for name in asked.only or DEFAULT:
        for number in range(asked.runs_of(name)):
            primary = cluster.wait_until_healthy(spec.nodes)["holder"]
            if spec.stack == "pacemaker":  # it may still be starting resources on a rejoined node
                cluster.lab.execute(primary, "crm_resource", "--wait", timeout_s=ORDER_S)
            healthy_at = time.time()

            recorder = Recorder(
                cluster.lab, cluster.app, cluster.nodes(), bool(asked.pooler), conninfo=conninfo
            )
            run = TestRun(cluster, recorder, spec.nodes, story.say, spec.profile, mode, asked.still_s)
            with recorder:
                # A node that has just rejoined does not vote for one TTL (P1), which would delay a failover.
                wait_until(healthy_at + run.ttl_s)
                if name == "backend_killed":  # sooner, it would count as a crash loop
                    wait_until(crashed_at + IN_A_ROW_S + REPORT_AGE_S)
                done = _perform(name, replace(run, late_routes_s=asked.delays.routes_s))

            if isinstance(done, StepResult) and name == "backend_killed":
                crashed_at = done.began_at
            story.say(f"{number + 1}. {told(done)}")
            yield done


def _perform(name: str, run: TestRun) -> StepResult | DisturbanceResult:
    if name not in STEPS:
        return disturb(run, name)

    done, lab = STEPS[name](run), run.cluster.lab
    served_at = done.began_at + done.phases["first_write"]
    floor_s = read_floor_s(lab, done.began_at, served_at)
    return replace(done, floor_s=floor_s, rewound=has_rewound(lab, done.began_at))


def told(done: StepResult | DisturbanceResult) -> str:
    if isinstance(done, StepResult):
        unsafe = f"lost {done.lost}, double {done.double}, late {done.late}"
        unsafe += "" if done.alone is None else f", on one disk only {done.alone}"
        pooled = f", {done.pooled_outage_s:.2f} s through the pooler" if done.pooled_outage_s else ""
        outage = f"outage {done.outage_s:.2f} s{pooled}, floor {done.floor_s:.2f} s"
        outage += f", {done.patient_outage_s:.2f} s with patient logins" if done.patient_outage_s else ""
        outage += f", slow for {done.slow_s:g} s" if done.slow_s else ""
        rejoin = f"rejoin {done.rejoined_s:.1f} s{' with a rewind' if done.rewound else ''}"
        return f"{done.name}: {outage}, {rejoin}, {unsafe}, phases {done.phases}"
    gaps = f"longest stall {done.longest_gap_s:.2f} s, due to the agent {done.agents_gap_s:.2f} s"
    return f"{done.name}: {done.failovers} failovers, {gaps}, control {done.controls_gap_s:.2f} s"


def show(console: Console, measured: Measured) -> None:
    cluster = f"profile {measured.profile}{figures.agents_of(measured)}, mode {measured.mode}"
    titled = f"{cluster}{figures.delays_of(measured)}, other work {measured.other_cores:g} cores"
    for head, rows in (
        (figures.head(measured.steps), figures.rows(measured.steps)),
        (figures.DISTURBANCE_HEAD, figures.disturbance_rows(measured.calm)),
        (cost.HEAD, cost.rows(measured.cost) if measured.cost else []),
        (series.HEAD, figures.reading_rows(measured)),
        (size.HEAD, figures.size_rows(measured)),
        figures.data_table(measured),
    ):
        if rows:
            table = Table(*head, title=titled)
            for row in rows:
                table.add_row(*row)
            console.print(table)
    for sentence in cost.sentences(measured.cost) if measured.cost else ():
        console.print(sentence, highlight=False)
