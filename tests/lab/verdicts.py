"""Run a scenario of `./run faults` as a test."""

from __future__ import annotations

from rehearsal.cluster import Cluster
from rehearsal.list_append import report
from rehearsal.list_append.checker import check
from rehearsal.list_append.run import Scenario, perform
from tests.runner.features import LOGS
from tests.support.unsafe import Unsafe

# A machine that stalls can cause these, so they get a second try.
OF_LIVENESS = {"no-recovery", "no-failover", "no-commit", "unprotected-slot", "hung-session", "readers-moved"}


def assert_no_anomaly(cluster: Cluster, scenario: Scenario, name: str) -> None:
    directory = LOGS / "faults" / name
    history = perform(cluster, scenario, directory, print)
    anomalies = check(history)
    print(*report.totals(history), sep="\n")

    verdict = "\n".join((*report.verdict(anomalies), f"See {directory}."))
    if any(anomaly.kind not in OF_LIVENESS for anomaly in anomalies):
        raise Unsafe(verdict)
    assert not anomalies, verdict
