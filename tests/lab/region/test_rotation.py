"""A pair with Secrets Manager and PgBouncer rotates a password in whichever region writes."""

import json
from dataclasses import replace

import pytest

from rehearsal.pair import SETTLE_S, Pair
from rehearsal.waiting import wait_for
from tests.lab.clusters import WRITER_NAME
from tests.lab.operator.command import primacy
from tests.lab.secrets.login_clients import logging_in
from tests.lab.secrets.test_password_rotation import rotate, secret
from tests.lab.secrets.test_store import controller, logs_in_as

from .promises import NODES, SPEC

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]

ROTATED = {
    "primacy_secrets": "secrets-manager",
    "primacy_pooler": "pgbouncer",
    "postgresql_roles": [{"name": "app", "password_file": "app", "rotate_days": 30}],
}


@pytest.fixture(scope="module")
def rotating(copy, tmp_path_factory):
    """The pair after it has moved its secrets. Each cluster finds the partner's in Secrets Manager."""
    copy.wait_until_healthy(NODES, copy.first)
    operators = [controller(c, tmp_path_factory.mktemp("operator"), c.lab.secrets) for c in copy.both]
    for operator, cluster in zip(operators, copy.both, strict=True):
        settings = copy.spec_of(cluster, SPEC).inventory_variables() | ROTATED
        del settings["primacy_partner"]["secrets_dir"]
        operator.declare(**settings)
    first, second = operators
    runs = [
        *((one, "move_secrets.yml") for one in operators),
        *((one, "site.yml") for one in (first, second, first)),
    ]
    for operator, playbook in runs:
        operator.cluster.play(playbook, replace(SPEC, variables={}), print, operator.place / "log")
    return Pair(first.cluster, second.cluster)


def copied(writing, standby):
    """Wait until the standby cluster's secret has the writer's login, and return it."""
    password = secret(writing)["password"]
    wait_for("the copied login", lambda: secret(standby)["password"] == password, SETTLE_S, every_s=2)
    return secret(standby)


@pytest.mark.parametrize("direction", ["there", "back"])
def test_a_rotated_login_reaches_the_standby_cluster_and_outlasts_a_switchover(rotating, direction):
    writing, standby = rotating.wait_until_healthy(NODES)
    before = copied(writing, standby)

    with logging_in(standby, ["reader"], per_s=1) as readers:
        readers.use(before)
        rotate(writing, "--yes")
        after = copied(writing, standby)
        readers.use(after)
        assert [attempt for attempt in readers.attempts() if attempt.user and attempt.error] == []
    rotating.switch_over(standby)
    rotating.wait_until_healthy(NODES, standby)

    assert {before["username"], after["username"]} == {"app_a", "app_b"}
    assert after["host"] == secret(writing)["host"] == WRITER_NAME
    resolved = f"{WRITER_NAME} hostaddr={standby.nodes()[standby.primary()]}"  # hosts have no resolver
    assert logs_in_as(standby, json.dumps(after | {"host": resolved})) == "app"
    with logging_in(standby, ["pool"], per_s=1) as pooled:
        pooled.use(after)


def test_a_standby_cluster_refuses_to_rotate(rotating):
    writing, standby = rotating.wait_until_healthy(NODES)
    before = copied(writing, standby)

    refused = primacy(standby, "rotate", "--yes", check=False)

    assert refused.returncode != 0
    assert "standby cluster" in refused.stderr
    assert secret(standby) == before
