"""With `primacy_audit`, logins and schema changes reach CloudWatch with the client's address."""

from __future__ import annotations

import json
from collections.abc import Callable

import pytest

from primacy.node.monitor.cloudwatch import names
from rehearsal.aws import client
from rehearsal.cluster import Cluster
from rehearsal.waiting import wait_for
from tests.lab.conftest import SPEC

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

SOON_S = 120.0
GIVEN = {"primacy_audit": True, "primacy_monitoring": ["cloudwatch"]}


@pytest.fixture(scope="module")
def logged(cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Callable[[str], list[str]]:
    """Turns the audit on. Returns a function that reads a log of all nodes from CloudWatch."""
    for playbook in ("site.yml", "update.yml"):
        cluster.play(playbook, SPEC, print, tmp_path_factory.mktemp("audit") / "log", "-e", json.dumps(GIVEN))
    pages = client(cluster.lab, "logs").get_paginator("filter_log_events")

    def read(log: str) -> list[str]:
        found = pages.paginate(logGroupName=names.log_group("primacy", log))
        return [event["message"] for page in found for event in page["events"]]

    return read


def wait_for_line(logged: Callable[[str], list[str]], log: str, *parts: str) -> None:
    def found() -> bool:
        return any(all(part in line for part in parts) for line in logged(log))

    wait_for(f"{parts} in the log of {log}", found, SOON_S, every_s=3)


def as_app(cluster: Cluster, statement: str, service: str = "writer") -> str:
    """Run a statement from the application host, and return that host's address."""
    cluster.lab.execute(cluster.app, "psql", f"service={service}", "-Xc", statement)
    return next(host["private_ip"] for host in cluster.lab.hosts() if host["name"] == cluster.app)


def test_logins_and_ddl_are_logged_before_and_after_a_switchover(cluster, logged):
    for table in ("audited_before", "audited_after"):
        address = as_app(cluster, f"create table {table} ()")

        wait_for_line(logged, "postgresql", f" {address} app@app ", "AUDIT: SESSION", table)
        cluster.switch_over(cluster.successor())
        cluster.wait_until_healthy(3)
    wait_for_line(logged, "postgresql", f" {address} app@app ", "connection authorized")


def test_the_pooler_logs_the_address_that_postgresql_cannot_see(cluster, logged):
    address = as_app(cluster, "select 1", "pool")

    wait_for_line(logged, "pooler", address, "user=app")


def test_no_password_is_logged(cluster, logged):
    cluster.change("create role audited password 'not-for-the-log'")
    cluster.change("alter role replicator password null")  # the agent sets it again
    wait_for_line(logged, "postgresql", "AUDIT", "CREATE ROLE", "audited")
    wait_for_line(logged, "postgresql", "AUDIT", "ALTER ROLE", "replicator")
    has_one = "select 1 from pg_authid where rolname = 'replicator' and rolpassword is not null"
    wait_for("the agent to set the password", lambda: bool(cluster.query(cluster.primary(), has_one)), SOON_S)
    cluster.change("create role after_the_agent")
    wait_for_line(logged, "postgresql", "AUDIT", "CREATE ROLE", "after_the_agent")

    assert [line for line in logged("postgresql") if "not-for-the-log" in line or "SHA-256$" in line] == []
