"""Each alert fires on its trouble and is quiet just short of it. Unknown never clears one."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from tests.support import pair_status as pairs

from primacy.node.monitor.alerts.conditions import DAY_S, HOUR_S, Json, Seen, backup_overdue
from primacy.node.monitor.alerts.table import ALERTS, RUNBOOK
from primacy.node.monitor.alerts.tracking import Active, advance, described, merge
from primacy.node.verify.suspicion import Suspicion

NOW, MIB = 1_800_000_000.0, 1 << 20
MEMBER = {"lag_bytes": 0, "alarms": [], "replay_delay_min": 0, "certificates_expire_at": {"agent": NOW * 2}}
SYNC = {"k": 1, "commits_hang_for": [], "longest_wait_s": 0.0}
SLOT = {"name": "cdc", "active": False, "retained_bytes": 513 * MIB, "lost": False, "synced": False}
NO_TABLE = {"error": "RouteTableMissing", "object": "route table rtb-a", "value": "there is no such table"}
STATUS = {
    "members": [
        MEMBER | {"name": "db1", "state": "running"},
        MEMBER | {"name": "db2", "state": "streaming"},
        MEMBER | {"name": "db3", "state": "streaming"},
    ],
    "holder": "db1",
    "sync": SYNC,
    "paused": False,
    "paused_since": "",
    "problems": [],
    "way_out": {"kind": "nat-instances", "zones": [{"az": "a"}]},
}
HEALTHY = Seen(
    now=NOW,
    me="db2",
    status=STATUS,
    cluster=STATUS,
    ldap_sync="",
    iam_verifier="",
    scrapes={},
    agents={"db1": True, "db2": True, "db3": True},
    agent={
        "primacy_fsync_waits_seconds": 0,
        "primacy_postgres_answers": 1,
        "primacy_way_out_open": 1,
        "primacy_reaches_ec2": 1,
    },
    near_misses=0,
    store_s=0.01,
    rotations={},
    storage={},
    memory={"total_bytes": 100, "left_bytes": 50, "refused_at": None, "killed_at": None},
    crashes={"times": [], "last": ""},
    migration={},
    partner={},
    writer_dns="",
    autoscaling={},
    pool={},
    postgres={
        "standby": True,
        "replay_lag_s": 0,
        "replay_delay_s": 0,
        "slots": [],
        "connections": 5,
        "max_connections": 103,
        "reserved_connections": 3,
        "xid_age": 9,
        "lacks_library": False,
        "multixact_age": 0,
        "oldest_database": "shop",
    },
    volumes={name: {"free_bytes": 50, "size_bytes": 100} for name in ("data", "root")},
    backups={"last": NOW, "looked_at": NOW, "earliest": NOW, "failures": 0, "gap": False, "checked": {}},
    locks={"at": NOW, "longest_wait_s": 0, "waiting": 0, "sessions": []},
    logins={"total": 0, "failures": []},
    failing_targets=[],
    scheduled={"switchover": None, "stale": False},
    drills={},
    maintenance={},
    instance_events=[],
    updates={},
)
NOTHING_KNOWN = Seen(NOW, "db2", agents={"db1": None, "db2": False, "db3": None})


def but(source: str, base: Seen = HEALTHY, **changes: object) -> Seen:
    changed: Any = {**getattr(base, source), **changes}
    return replace(base, **{source: changed}, **({"cluster": changed} if source == "status" else {}))


def member(name: str, base: Seen = HEALTHY, **changes: object) -> Seen:
    assert base.status is not None
    return but(
        "status", base, members=[m | changes if m["name"] == name else m for m in base.status["members"]]
    )


def problem(error: str) -> Seen:
    return but("status", problems=[{"error": error, "object": "NAT instance nat1", "value": "dead"}])


def checked(kind: str, days_ago: float, failed: bool = False) -> Seen:
    return but("backups", checked={kind: (NOW - days_ago * DAY_S, failed)})


def backed_up_for(days: float) -> Seen:
    """The older backups have expired, and none was ever checked."""
    return replace(HEALTHY, first_backup_at=NOW - days * DAY_S)


def around(source: str, key: str, limit: float, base: Seen = HEALTHY) -> tuple[Seen, Seen]:
    return but(source, base, **{key: limit + 1}), but(source, base, **{key: limit})


def scheduled(state: str, hours_ago: float = 1) -> Seen:
    note = {"state": state, "at": NOW - hours_ago * HOUR_S, "to": "", "by": "a", "reason": "", "outcome": ""}
    return but("scheduled", switchover=note)


def drilled(scheduled_days_ago: float, passed_days_ago: float) -> Seen:
    scheduled_at, passed_at = (NOW - days * DAY_S for days in (scheduled_days_ago, passed_days_ago))
    return but("drills", scheduled_at=scheduled_at, passed_at=passed_at)


def maintained(set_days_ago: float, completed_days_ago: float) -> Seen:
    """A daily window that closed an hour or two ago."""
    since, completed_at = (NOW - days * DAY_S for days in (set_days_ago, completed_days_ago))
    hour = int(NOW // HOUR_S)
    window = f"{(hour - 2) % 24:02}:00-{(hour - 1) % 24:02}:00"
    return but("maintenance", window=window, since=since, record={"completed_at": completed_at, "left": []})


def last_run(hours_ago: float | None, needed_for_hours: float = 99) -> Seen:
    run = None if hours_ago is None else {"at": NOW - hours_ago * HOUR_S, "by": "ann@laptop"}
    scheduler = {"needed_since": NOW - needed_for_hours * HOUR_S, "last_run": run, "read_at": NOW}
    return but("maintenance", record={}, scheduler=scheduler)


def with_event_of_nat(at: float) -> Seen:
    event = {"id": "instance-event-1", "host": "nat-a", "code": "instance-stop", "not_before": at}
    return but("maintenance", record={"scheduled": [event]})


def due(security_days: float = 0, lists_days: float | None = 0, first_days: float = 99) -> Seen:
    return but(
        "updates",
        security=["libc6"],
        security_since=NOW - security_days * DAY_S,
        lists_refreshed_at=None if lists_days is None else NOW - lists_days * DAY_S,
        first_checked_at=NOW - first_days * DAY_S,
    )


PRIMARY = but("postgres", standby=False)
RUNNING = but("agent", primacy_postgres_standby=1)
POOLER_EXPIRY = "primacy_pool_certificate_expiry_timestamp_seconds"


# The alert, what raises it, and the nearest thing that does not.
def scaled(failing: bool = False, **changes: object) -> Seen:
    replicas = [{"name": "read1", "state": "stopped", "why": "", "failing": failing}]
    plan = {"max": 1, "wanted": 1, "needed": 1, "count": None, "load": "", "decided_at": NOW}
    return replace(HEALTHY, autoscaling=plan | {"replicas": replicas} | changes)


def paired(state: str, **changes: object) -> Seen:
    return replace(HEALTHY, partner=pairs.partner(state) | {"lag_s": 0} | changes)


def follows(base: Seen = HEALTHY, leader: str = "db1") -> Seen:
    standby = but("status", base, partner=pairs.partner("standby"), sync=None)
    led = member(leader, member("db1", standby, state="streaming"), leader=True)
    return replace(led, partner=paired("standby").partner, backups={})


def empty(*, first_copy: bool) -> Seen:
    partner = pairs.partner("unattached") | {"first_copy": first_copy}
    return but("status", member("db1", state="absent"), partner=partner)


def without_database(*, awaits_source: bool, epoch: int = 0) -> Seen:
    return replace(but("status", member("db1", state="absent"), epoch=epoch), awaits_source=awaits_source)


def cloning(base: Seen | None = None, *, epoch: int, elapsed_s: float = 600) -> Seen:
    work = {"name": "clone", "elapsed_s": elapsed_s}
    return member("db2", but("status", base or follows(), epoch=epoch), state="clone 5 %", work=work)


def probed(*, pooler: bool = False, **outcomes: float | str) -> Seen:
    """Each observer's probes of db1 took this long, or ended with this error."""
    connections = {}
    for observer, outcome in outcomes.items():
        timing = {"slowest_s": 0.0, "error": outcome} if isinstance(outcome, str) else {"slowest_s": outcome}
        connections[observer] = [{"node": "db1", "place": "vip:port", "pooler": pooler, "error": ""} | timing]
    return replace(HEALTHY, connections=connections)


def losing(base: Seen = HEALTHY, **shares: float) -> Seen:
    for name, share in shares.items():
        base = member(name, base, heartbeat_loss=share)
    return base


ON_THE_PRIMARY = replace(HEALTHY, me="db1")
CASES: list[tuple[str, Seen, Seen]] = [
    ("no-primary", member("db1", state="not serving"), member("db3", state="stopped")),
    ("no-primary", but("agents", NOTHING_KNOWN, db1=False, db3=False), replace(HEALTHY, status=None)),
    ("no-primary", member("db1", follows(), leader=False), member("db1", follows(), state="not streaming")),
    ("no-primary", but("status", follows(), partner=pairs.partner("taking over")), follows()),
    ("no-primary", empty(first_copy=False), empty(first_copy=True)),
    ("no-primary", without_database(awaits_source=False), without_database(awaits_source=True)),
    ("no-primary", *(without_database(awaits_source=True, epoch=epoch) for epoch in (1, 0))),
    ("standby-not-streaming", *(member("db2", follows(leader=n), state="stopped") for n in ("db1", "db2"))),
    ("standby-not-streaming", cloning(epoch=2), cloning(epoch=1)),
    ("standby-not-streaming", cloning(epoch=1, elapsed_s=3), cloning(epoch=1)),
    ("standby-not-streaming", cloning(HEALTHY, epoch=1), cloning(epoch=1)),
    ("drill-overdue", drilled(99, 16), follows(drilled(99, 16))),
    ("no-write-permission", paired("writer", permission_s=0), paired("writer", permission_s=0.1)),
    ("detach-incomplete", problem("DetachIncomplete"), problem("PartnerDetached")),
    ("subscription-disabled", problem("SubscriptionDisabled"), problem("PartnerDetached")),
    ("slot-given-up", problem("SlotGivenUp"), problem("PartnerDetached")),
    ("source-promoted", problem("SourcePromoted"), problem("PartnerDetached")),
    ("writer-unreachable", paired("standby", reachable=False), paired("writer", reachable=False)),
    ("partner-unreachable", paired("writer", reachable=False), paired("detached", reachable=False)),
    ("witness-unreachable", paired("standby", witness="unreachable"), paired("standby", witness="none")),
    ("partner-not-streaming", paired("writer", streaming=False), paired("unattached", streaming=False)),
    ("writer-dns-failing", replace(HEALTHY, writer_dns="throttled"), HEALTHY),
    ("partner-not-streaming", paired("writer", streaming=None), paired("writer")),
    ("partner-not-streaming", *(paired("writer", streaming=False, first_copy=is_) for is_ in (False, True))),
    ("partner-lag", paired("standby", lag_s=31), paired("standby", lag_s=30)),
    ("events-not-delivered", replace(HEALTHY, failing_targets=["slack"]), HEALTHY),
    ("scheduled-switchover-failed", scheduled("failed"), scheduled("started")),
    ("scheduled-switchover-failed", scheduled("missed"), scheduled("cancelled")),
    ("scheduled-switchover-failed", scheduled("missed", 23), scheduled("missed", 25)),
    ("drill-overdue", drilled(99, 16), drilled(99, 14)),
    ("drill-overdue", drilled(16, 99), drilled(14, 99)),
    ("rotation-overdue", *(replace(HEALTHY, rotations={"silent_s": s}) for s in (1201, 1200))),
    (
        "rotation-overdue",
        *(replace(HEALTHY, rotations={"failing": {"app": (NOW - h * 3600, "why")}}) for h in (7, 5)),
    ),
    ("scheduler-silent", last_run(2.1), last_run(1.9)),
    ("scheduler-silent", last_run(None, 2.1), last_run(None, 1.9)),
    ("scheduler-silent", last_run(99, 2.1), last_run(99, 1.9)),
    ("maintenance-missed", maintained(99, 1.5), maintained(99, 0.9)),
    ("maintenance-missed", maintained(1.5, 99), maintained(0.9, 99)),
    (
        "node-event-scheduled",
        replace(HEALTHY, instance_events=[{"code": "system-reboot", "not_before": NOW}]),
        HEALTHY,
    ),
    ("host-event-scheduled", with_event_of_nat(NOW + 1), with_event_of_nat(NOW - 1)),
    ("security-updates-overdue", due(security_days=8), due(security_days=6)),
    ("package-lists-outdated", due(lists_days=4), due(lists_days=2)),
    ("package-lists-outdated", due(lists_days=None, first_days=4), due(lists_days=None, first_days=2)),
    ("ldap-sync-failing", replace(HEALTHY, ldap_sync="Timed out"), HEALTHY),
    ("replica-autoscaling-failing", scaled(failing=True), scaled()),
    ("replica-autoscaling-failing", scaled(decided_at=NOW - 121), scaled(decided_at=NOW - 119)),
    (
        "replica-autoscaling-failing",
        scaled(decided_at=NOW - 121),
        replace(scaled(decided_at=NOW - 121), cluster=member("db1", state="restore").cluster),
    ),
    ("replicas-at-maximum", scaled(needed=2), scaled(needed=2, wanted=0)),
    ("replicas-at-maximum", scaled(needed=2), scaled(needed=2, count=1)),
    ("storage-at-maximum", *(replace(HEALTHY, storage={"size_gib": n, "max_gib": 50}) for n in (50, 49))),
    ("memory-low", *(but("memory", left_bytes=left) for left in (4, 5))),
    ("out-of-memory", *(but("memory", refused_at=NOW - age_s) for age_s in (599, 600))),
    ("out-of-memory", *(but("memory", killed_at=NOW - age_s) for age_s in (599, 600))),
    ("postgresql-crashed", *(but("crashes", times=[NOW - age_s]) for age_s in (599, 600))),
    ("storage-cannot-grow", but("storage", size_gib=1, max_gib=2, problems={"ebs": "refused"}), HEALTHY),
    ("migration-stalled", but("migration", problem={"message": "slot lost"}), but("migration", problem=None)),
    ("migration-stalled", but("migration", at=NOW - 121), but("migration", at=NOW - 119)),
    ("migration-stalled", but("migration", stopped=True), HEALTHY),
    ("migration-slot-at-risk", *(but("migration", lag_bytes=75, safe_wal_bytes=n) for n in (24, 25))),
    ("migration-slot-at-risk", *(but("migration", lag_bytes=75, safe_wal_bytes=n) for n in (-1, None))),
    ("split-brain", member("db3", state="running"), member("db3", state="not serving")),
    ("commits-hang", but("status", sync=SYNC | {"commits_hang_for": ["db3"]}), but("status", sync=None)),
    ("commits-hang", *(but("status", sync=SYNC | {"longest_wait_s": s}) for s in (31, 30))),
    ("disk-full", member("db2", alarms=["disk-full"]), member("db3", alarms=["disk-full"])),
    ("checksum-failure", member("db2", differs="checksum failure at"), member("db2", differs="stale page")),
    ("checksum-failure", *(replace(HEALTHY, suspicion=Suspicion(("a",), NOW - age_s)) for age_s in (30, 29))),
    ("backup-damaged", but("backups", damage={"label": "F"}), but("backups", damage=None)),
    ("data-differs", member("db2", differs="stale page"), member("db3", differs="stale page")),
    (
        "volume-unwritable",
        member("db2", alarms=["volume-unwritable"]),
        member("db3", alarms=["volume-unwritable"]),
    ),
    ("node-alarm", member("db2", alarms=["storage-hung"]), member("db2", alarms=["disk-full"])),
    ("dynamodb-unreachable", problem("CarriedByPromises"), problem("NatInstanceDead")),
    ("wal-not-archived", *around("agent", "primacy_archive_waits_seconds", 300)),
    ("wal-gap", but("backups", gap=True), replace(HEALTHY, backups={})),
    ("backup-check-failed", checked("verify", 1, failed=True), checked("verify", 1)),
    ("backup-check-failed", checked("proof", 1, failed=True), checked("proof", 1)),
    ("transaction-id-age", *around("postgres", "xid_age", 1e9, PRIMARY)),
    ("transaction-id-age", but("postgres", PRIMARY, xid_age=2e9), but("postgres", xid_age=2e9)),
    ("commit-library-missing", but("postgres", lacks_library=True), HEALTHY),
    ("multixact-age", *around("postgres", "multixact_age", 1e9, PRIMARY)),
    ("node-down", *(member("db3", but("agents", db3=up), state="silent") for up in (None, False))),
    ("node-down", member("db3", state="silent"), member("db3", state="stopped")),
    ("agent-down", replace(HEALTHY, status=None), but("agents", db3=False)),
    ("monitor-down", but("agents", db3=None), member("db3", but("agents", db3=None), state="silent")),
    ("monitor-cannot-query", replace(RUNNING, postgres=None), RUNNING),
    ("standby-not-streaming", member("db2", state="not streaming"), member("db2", state="delayed")),
    ("replay-lag", *around("postgres", "replay_lag_s", 30)),
    ("replay-lag", *around("postgres", "replay_lag_s", 3630, but("postgres", replay_delay_s=3600))),
    ("receive-lag", member("db2", lag_bytes=257 * MIB), member("db2", lag_bytes=256 * MIB)),
    ("receive-lag", *(member("db2", lag_bytes=1 << 40, replay_delay_min=delay) for delay in (0, 60))),
    *(
        ("slot-stale", but("postgres", slots=[SLOT]), but("postgres", slots=[SLOT | harmless]))
        for harmless in (
            {"active": True},
            {"retained_bytes": 512 * MIB},
            {"name": "primacy_db1"},
            {"synced": 1},
        )
    ),
    (
        "slot-stale",
        *(but("postgres", slots=[SLOT | {"retained_bytes": 0, "lost": x}]) for x in (True, False)),
    ),
    ("disk-space-low", *(but("volumes", root={"free_bytes": free, "size_bytes": 100}) for free in (9, 10))),
    ("disk-slow", *around("agent", "primacy_fsync_waits_seconds", 2)),
    ("disk-slow", *around("agent", "primacy_fsync_slowest_seconds", 2)),
    ("replay-lag", member("db2", staleness_s=31), member("db2", staleness_s=30)),
    ("receive-lag", member("db2", unreceived_s=31), member("db2", unreceived_s=30)),
    ("writer-connections-failing", probed(db2=1.1, db3="timed out"), probed(db2=1.0, db3="timed out")),
    ("writer-connections-failing", probed(db2="refused"), probed(db2="refused", pooler=True)),
    ("pooler-connections-failing", probed(db2="refused", pooler=True), probed(db2="refused")),
    ("network-unreliable", losing(db2=0.11, db3=0.11), losing(db2=0.1, db3=1)),
    ("commits-unreplicated", *(but("status", ON_THE_PRIMARY, sync=SYNC | {"k": k}) for k in (0, 1))),
    ("dynamodb-slow", replace(HEALTHY, store_s=0.51), replace(HEALTHY, store_s=0.5)),
    ("nat-instance-dead", problem("NatInstanceDead"), problem("StoreUnreachable")),
    ("no-egress", but("agent", primacy_way_out_open=0), HEALTHY),
    ("ec2-unreachable", but("agent", primacy_reaches_ec2=0), HEALTHY),
    ("ec2-unreachable", *(but("status", holder=node, problems=[NO_TABLE]) for node in ("db2", "db1"))),
    ("failover-paused", but("status", paused=True), HEALTHY),
    ("renewals-late", replace(HEALTHY, near_misses=3), replace(HEALTHY, near_misses=2)),
    ("backup-failed", *around("backups", "failures", 0)),
    ("backup-overdue", but("backups", last=NOW - 29 * HOUR_S), but("backups", last=NOW - 27 * HOUR_S)),
    ("backup-overdue", replace(but("backups", last=0), backups_unseen_s=3601), replace(HEALTHY, backups={})),
    ("backup-overdue", replace(HEALTHY, backups=None, backups_unseen_s=1201), HEALTHY),
    ("backup-copy-behind", but("backups", copy={"problem": "failed"}), HEALTHY),
    ("backup-copy-behind", *(but("backups", copy={"pending_s": age_s}) for age_s in (7201, 7200))),
    ("verification-overdue", checked("verify", 16), checked("verify", 14)),
    ("verification-overdue", *(but("backups", earliest=NOW - days * DAY_S) for days in (16, 14))),
    ("restore-test-overdue", checked("proof", 10), checked("proof", 8)),
    ("restore-test-overdue", backed_up_for(10), backed_up_for(8)),
    ("restore-test-overdue", backed_up_for(99), replace(checked("proof", 8), first_backup_at=1)),
    ("verification-overdue", backed_up_for(16), backed_up_for(14)),
    ("certificate-expiring", *(but("pool", **{POOLER_EXPIRY: NOW + days * DAY_S}) for days in (29, 31))),
    ("certificate-expiring", member("db2", certificates_expire_at={"authority": NOW - 1}), HEALTHY),
    ("connections-high", *around("postgres", "connections", 90)),
    ("pool-clients-waiting", *around("pool", "primacy_pool_clients_waiting", 0)),
    ("long-lock", *around("locks", "longest_wait_s", 60)),
    ("failed-logins", *around("logins", "total", 10)),
    ("iam-verifier-down", replace(HEALTHY, iam_verifier="Connection refused"), HEALTHY),
    ("prometheus-down", *around("scrapes", "age_s", 600, but("scrapes", expected_s=601))),
]
EACH_CASE = pytest.mark.parametrize(("name", "trouble", "harmless"), CASES, ids=[case[0] for case in CASES])


def after(*moments: Seen, before: Sequence[Active] = ()) -> list[Active]:
    """The state after a check of each moment, 10 s apart."""
    for number, seen in enumerate(moments):
        findings = {name: alert.check(seen, {}) for name, alert in ALERTS.items()}
        before = advance(before, findings, NOW + 10 * number, 10)
    return list(before)


def raised(*moments: Seen) -> dict[str, Active]:
    return {active.name: active for active in after(*moments) if active.raised}


def test_every_alert_has_a_case() -> None:
    assert {case[0] for case in CASES} == set(ALERTS)


@EACH_CASE
def test_a_trouble_raises_its_alert_within_seven_checks(name: str, trouble: Seen, harmless: Seen) -> None:
    assert raised(*[trouble] * 7)[name].since == NOW


@EACH_CASE
def test_the_nearest_harmless_state_clears_it(name: str, trouble: Seen, harmless: Seen) -> None:
    assert name not in raised(*[trouble] * 7, *[harmless] * (1 + int(ALERTS[name].keep_s // 10)))
    assert name not in raised(*[harmless] * 7)


@EACH_CASE
def test_unknown_never_clears_an_alert(name: str, trouble: Seen, harmless: Seen) -> None:
    still = raised(*[trouble] * 7, NOTHING_KNOWN)[name]

    assert still.stale == (name != "agent-down")


@pytest.mark.parametrize("seen", [HEALTHY, paired("writer"), follows(), follows(leader="db2")])
def test_a_healthy_cluster_has_no_finding_and_nothing_unknown(seen: Seen) -> None:
    assert [name for name, alert in ALERTS.items() if alert.check(seen, {}) != []] == []


def test_unknown_raises_only_that_the_agent_is_down() -> None:
    assert set(raised(*[NOTHING_KNOWN] * 20)) == {"agent-down"}


def checks(pattern: str) -> list[Seen]:
    """One check per character: x finds no primary, a dot finds one, and ? cannot tell."""
    moments = {"x": member("db1", state="not serving"), ".": HEALTHY, "?": NOTHING_KNOWN}
    return [moments[character] for character in pattern]


@pytest.mark.parametrize(
    ("pattern", "is_raised"),
    [
        ("xxx", False),
        ("xxxx", True),
        ("xxx.x", True),
        ("x.x.x.x", True),
        ("xxx....x", False),
        ("x..x..x..x..x..x", False),
        ("x?????????x", False),
    ],
)
def test_a_condition_must_hold_in_most_checks_of_its_window(pattern: str, is_raised: bool) -> None:
    assert ("no-primary" in raised(*checks(pattern))) == is_raised


@pytest.mark.parametrize(
    ("pattern", "is_raised"), [("xxxx.", False), ("xx.xx..", True), ("xx.xx..x..", True), ("xx.xx...", False)]
)
def test_an_alert_that_came_and_went_clears_only_when_it_stays_away(pattern: str, is_raised: bool) -> None:
    assert ("no-primary" in raised(*checks(pattern))) == is_raised


def test_a_condition_that_does_not_return_is_forgotten() -> None:
    assert after(*checks("xx.......")) == []


def test_one_unknown_certificate_keeps_its_alert_while_another_is_checked() -> None:
    agent = member("db2", certificates_expire_at={"agent": NOW})
    both = but("pool", agent, **{POOLER_EXPIRY: NOW})

    assert {a.subject: a.stale for a in after(both, replace(agent, pool=None))} == {
        "agent": False,
        "pooler": True,
    }
    assert [a.subject for a in after(replace(agent, pool=None))] == ["agent"]


def test_a_dead_nat_instance_that_the_agents_try_again_stays_one_alert() -> None:
    dead = problem("NatInstanceDead")

    assert raised(dead, dead, *[HEALTHY] * 5, dead, *[HEALTHY] * 5)["nat-instance-dead"].since == NOW


def test_an_agent_that_has_not_asked_ec2_yet_does_not_clear_a_dead_nat_instance() -> None:
    restarted = but("status", way_out={"kind": "nat-instances", "zones": []})

    assert raised(*[problem("NatInstanceDead")] * 2, *[restarted] * 9)["nat-instance-dead"].stale


def test_an_override_replaces_the_threshold() -> None:
    lagging = but("postgres", replay_lag_s=100)

    assert ALERTS["replay-lag"].check(lagging, {"long-lock": 300})
    assert not ALERTS["replay-lag"].check(lagging, {"replay-lag": 300})


def alert(name: str, node: str, since: float, stale: bool = False) -> Json:
    return described(Active(name, node, "", "", since, stale=stale))


def test_the_clusters_alerts_have_no_duplicates_and_critical_ones_come_first() -> None:
    paused = [alert("failover-paused", "", 1, stale=True), alert("failover-paused", "", 2)]

    merged = merge([*paused, alert("disk-full", "db2", 4), alert("disk-full", "db1", 3)])

    assert merged == [
        alert("disk-full", "db1", 3),
        alert("disk-full", "db2", 4),
        alert("failover-paused", "", 1),
    ]


def test_a_silent_monitors_alerts_stay_unless_the_others_can_check_them() -> None:
    last = [alert("disk-full", "db3", 1), alert("no-primary", "", 1)]

    assert merge([], last) == [alert("disk-full", "db3", 1, stale=True)]


def test_a_section_that_lists_many_symptoms_names_each_alert_that_links_to_it() -> None:
    section = (Path(__file__).parents[3] / RUNBOOK).read_text().partition("## Other symptoms")[2]

    linked = [alert.name for alert in ALERTS.values() if alert.anchor == "other-symptoms"]
    assert [name for name in linked if f"`{name}`" not in section] == []


def test_every_anchor_is_a_heading_of_the_runbook() -> None:
    headings = re.findall(r"^#+ (.+)", (Path(__file__).parents[3] / RUNBOOK).read_text(), re.MULTILINE)
    anchors = {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}

    assert {alert.anchor for alert in ALERTS.values()} - anchors == set()


@pytest.mark.parametrize(("served_s", "is_overdue"), [(90, False), (1500, False), (3700, True)])
def test_the_first_backup_has_an_hour(served_s, is_overdue):
    seen = replace(but("backups", last=0), backups_unseen_s=served_s)
    assert bool(backup_overdue(seen, 28)) == is_overdue
