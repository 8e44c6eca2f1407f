"""The doctor ends in time, loses no finding, and tells people and programs the same."""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import yaml
from click.testing import CliRunner
from tests.support.certificates import Authority
from tests.support.machine import HandClock
from tests.support.seals import SealsNothing
from tests.unit.test_config import but

from failover_agent.adapters.http.handlers import App
from failover_agent.adapters.http.peers import client_context
from failover_agent.adapters.http.server import HttpServers
from failover_agent.adapters.linux.clock import SystemClock
from failover_agent.core.model import Member, NodeReport, Server, ServerState, Unknown
from failover_agent.core.monitoring.diagnostics import DAY_S
from failover_agent.errors import (
    AgentError,
    CertificateUnfit,
    CheckTookTooLong,
    PeerSilent,
    SourceDestCheckOn,
    StoreSlow,
)
from primacy.node.ctl.doctor import inspect_host
from primacy.node.ctl.doctor.checks import Check, Finding, Result, examine, once, problems
from primacy.node.ctl.doctor.host import ATTEMPTS, observe_with_retries
from primacy.node.ctl.doctor.service import check_service
from primacy.node.ctl.doctor.store import slowness
from primacy.node.ctl.main import main
from primacy.node.monitor.alerts.tracking import Active, described
from primacy.node.monitor.client import MonitorClient
from primacy_base.common.threads import Threads

CHECK_ON = SourceDestCheckOn.about("check of eni-1", value="on", expected="off", hint="Switch it off.")


def run(*checks: Check, deadline_s: float = 30) -> tuple[Result, ...]:
    return examine(checks, Threads(), SystemClock(), deadline_s)


def test_results_keep_the_order_of_the_checks() -> None:
    first_may_end = threading.Event()

    def slow() -> Finding:
        assert first_may_end.wait(60)
        return Finding("slow")

    def quick() -> Finding:
        first_may_end.set()
        return Finding("quick")

    results = run(Check("a", slow), Check("b", quick))

    assert [(r.check, r.finding.found) for r in results] == [("a", "slow"), ("b", "quick")]
    assert problems(results) == ()


def test_a_shared_observation_that_fails_costs_one_timeout_and_not_one_for_each_check() -> None:
    calls = []

    def observe() -> Finding:
        calls.append(1)
        raise CHECK_ON

    shared = once(observe)
    results = run(Check("a", shared), Check("b", shared))

    assert ([result.finding.errors for result in results], len(calls)) == ([(CHECK_ON,)] * 2, 1)


def test_a_call_that_hangs_does_not_keep_the_process_from_ending() -> None:
    program = """
import threading, time
from primacy.node.ctl.doctor.checks import attempt_all
begun = threading.Event()
def hang(_): begun.set(); time.sleep(3600)
threading.Thread(target=attempt_all, args=(hang, [1]), daemon=True).start()
begun.wait()
"""
    subprocess.run((sys.executable, "-c", program), check=True, timeout=120)


@pytest.mark.parametrize(("times_s", "is_slow"), [((1, 1, 1, 1), True), ((1, 1, 1, 0.5), False)])
def test_the_store_is_slow_if_every_read_is(times_s: tuple[float, ...], is_slow: bool) -> None:
    clock, reads = HandClock(), iter(times_s)

    def read() -> None:
        clock.time += next(reads)

    assert [type(error) for error in slowness("table", read, 0.5, clock.now)] == [StoreSlow] * is_slow


@pytest.mark.parametrize(
    ("name", "stale", "fails"),
    [("disk-slow", False, True), ("disk-slow", True, False), ("long-lock", False, False)],
)
def test_an_alert_on_any_nodes_service_fails_the_doctor(name: str, stale: bool, fails: bool) -> None:
    alerts = {"alerts": [described(Active(name, "db1", "", "slow", 0, stale=stale))]}
    monitor: Any = SimpleNamespace(get=lambda _: alerts)

    assert [error.object for error in check_service(monitor).errors] == [f"alert {name} of db1"] * fails


def test_the_doctor_needs_no_monitor(tmp_path: Path) -> None:
    assert check_service(MonitorClient(tmp_path / "none")).errors == ()


@pytest.mark.parametrize(("silences", "seen"), [(0, True), (ATTEMPTS - 1, True), (ATTEMPTS, False)])
def test_a_server_is_unresponsive_only_after_several_attempts(silences: int, seen: bool) -> None:
    """One look is bounded by a second, and on a busy machine that is no proof."""
    server = Server(ServerState.STANDBY)
    answers: Iterator[Server | Unknown] = iter([*[Unknown("it does not answer")] * silences, server])

    assert (observe_with_retries(lambda: next(answers)) == server) is seen


def test_a_check_that_hangs_is_named_and_hides_nothing() -> None:
    for_ever = threading.Event()
    try:
        hanging, other = run(
            Check("disk", lambda: Finding(str(for_ever.wait()))),
            Check("interface", lambda: Finding("on", (CHECK_ON,))),
            deadline_s=2.0,
        )
    finally:
        for_ever.set()

    assert [type(e) for e in hanging.finding.errors] == [CheckTookTooLong]
    assert hanging.finding.errors[0].object == "check disk"
    assert other.finding.errors == (CHECK_ON,)


def test_an_exception_in_a_check_is_its_finding_and_hides_no_other() -> None:
    def raises() -> Finding:
        raise CHECK_ON

    def mistaken() -> Finding:
        raise KeyError("x")

    first, second = run(Check("interface", raises), Check("gate", mistaken))

    assert first.finding.errors == (CHECK_ON,)
    [mistake] = second.finding.errors
    assert (mistake.object, mistake.value) == ("check gate", "KeyError: 'x'")


def test_a_problem_found_by_two_checks_is_reported_once() -> None:
    again = SourceDestCheckOn.about("check of eni-1", value="still on", expected="off", hint="h")
    other = SourceDestCheckOn.about("check of eni-2", value="on", expected="off", hint="h")

    distinct = problems((Result("a", Finding("", (CHECK_ON,))), Result("b", Finding("", (again, other)))))

    assert distinct == (CHECK_ON, other)


def test_impossible_timings_are_reported_as_json_with_exit_status_1(tmp_path: Path) -> None:
    path = tmp_path / "agent.yml"
    path.write_text(yaml.safe_dump(but("timings", {"ttl_s": 3.4})))

    done = CliRunner().invoke(main, ["--config", str(path), "doctor", "--json"])

    distinct = json.loads(done.stdout)
    assert done.exit_code == 1
    assert distinct["fine"] is False
    [problem] = distinct["problems"]
    assert problem["error"] == "TimingsImpossible"
    assert problem["object"].startswith("ttl_s of timings of profile balanced")
    assert problem["value"] == "3.4 s"
    assert problem["expected"].startswith("at least 3.5 s = beat_s 1")
    assert problem["remedy"]
    assert distinct["checks"][0]["problems"] == distinct["problems"]


def test_impossible_timings_are_reported_as_text(tmp_path: Path) -> None:
    path = tmp_path / "agent.yml"
    path.write_text(yaml.safe_dump(but("timings", {"ttl_s": 3.4})))

    done = CliRunner().invoke(main, ["--config", str(path), "doctor"])

    assert done.exit_code == 1
    assert "TimingsImpossible" in done.stdout
    assert "primacy_profile" in done.stdout


@pytest.fixture(scope="module")
def authority(tmp_path_factory: pytest.TempPathFactory) -> Authority:
    return Authority(tmp_path_factory.mktemp("ca"))


def test_a_certificate_must_match_its_ca_key_and_name(authority: Authority, tmp_path: Path) -> None:
    cert, key = authority.certificate("db1", "127.0.0.1")
    valid = inspect_host.certificate(authority.ca, cert, key, "db1")
    assert valid.not_before < time.time() < valid.not_after < time.time() + 31 * DAY_S

    strange = Authority(tmp_path / "other")
    other_cert, other_key = (tmp_path / "own.crt", tmp_path / "own.key")
    shutil.copy(cert, other_cert)
    shutil.copy(key, other_key)
    _, newer_key = authority.certificate("db1", "127.0.0.1")
    (tmp_path / "empty").touch()
    wrong = {
        "not issued by": (strange.ca, other_cert, other_key, "db1"),
        "does not belong to the key": (authority.ca, other_cert, newer_key, "db1"),
        "names db1, not db2": (authority.ca, other_cert, other_key, "db2"),
        "cannot be read": (authority.ca, tmp_path / "missing.crt", other_key, "db1"),
        "not in PEM format": (authority.ca, tmp_path / "empty", other_key, "db1"),
    }
    for value, given in wrong.items():
        with pytest.raises(CertificateUnfit) as refused:
            inspect_host.certificate(*given)
        assert value in refused.value.value
        assert refused.value.object


class StandIn(SealsNothing):
    """An agent that says who it is, and no more."""

    def __init__(self, name: str) -> None:
        self._name = name

    def report(self) -> NodeReport:
        return NodeReport(self._name, "a", "i-1", Unknown("not asked"), 1, holds_lease=False)

    def cluster(self) -> dict[str, object]:
        return {}

    def wake(self) -> None: ...

    def grant_rejoin(self, name: str) -> bool:
        return bool(name)

    def may_archive(self, name: str) -> dict[str, object]:
        return {"may": False, "why": name}

    def may_restore(self, name: str, segment_bytes: int) -> dict[str, object]:
        return {"may": False, "why": f"{name}, {segment_bytes}"}

    def may_back_up(self) -> dict[str, object]:
        return {"may": False, "why": "", "epoch": 0}


@pytest.fixture
def port(authority: Authority) -> Iterator[int]:
    """Of an agent that calls itself db2."""
    cert, key = authority.certificate("db2", "127.0.0.1")
    listeners = HttpServers(App(StandIn("db2"), ["db1", "db2"]))
    listeners.open_https("127.0.0.1", 0, ca=authority.ca, cert=cert, key=key)
    try:
        yield listeners._servers[0].bind_addr[1]
    finally:
        listeners.close()


def probe(authority: Authority, port: int, name: str, behind_s: float = 0.0) -> inspect_host.PeerProbe:
    cert, key = authority.certificate("db1", "127.0.0.1")
    member = Member(name, "127.0.0.1", "a", "i-1")
    context = client_context(authority.ca, cert, key)
    return inspect_host.probe_peer(member, port, context, 60.0, lambda: time.time() - behind_s)


@pytest.mark.parametrize("behind_s", [0.0, 100.0, -100.0])
def test_a_peers_clock_offset_is_measured_from_its_response(
    authority: Authority, port: int, behind_s: float
) -> None:
    result = probe(authority, port, "db2", behind_s)

    assert result.report.name == "db2"
    assert abs(result.clock_ahead_s - behind_s) < 30, "whole seconds, and a slow machine"


def test_an_unreachable_or_misnamed_agent_is_reported(authority: Authority, port: int) -> None:
    found: list[AgentError] = []
    for name, at in (("db3", port), ("db2", 1)):
        with pytest.raises(PeerSilent) as silent:
            probe(authority, at, name)
        found.append(silent.value)

    assert found[0].value == "answers as db2"
    assert found[1].object == "agent of db2 at 127.0.0.1:1"


def test_a_volume_is_measured_even_if_the_directory_does_not_exist_yet(tmp_path: Path) -> None:
    free, size = inspect_host.room(tmp_path / "not/yet")

    assert 0 < free <= size
