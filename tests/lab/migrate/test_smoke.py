"""The shortest move into the shared cluster. The other files have load, versions and faults."""

import pytest

from ec2_lab.image.recipe import POSTGRES
from rehearsal.errors import BuildFailed
from rehearsal.migration import source_for
from tests.lab.conftest import SPEC

from .moves import assert_no_traces

pytestmark = pytest.mark.lab


def test_a_database_moves_in_and_its_application_continues_there(cluster):
    cluster.wait_until_healthy(SPEC.nodes)
    with source_for(cluster, POSTGRES) as move:

        def order(host):
            insert = "INSERT INTO orders DEFAULT VALUES RETURNING id, (SELECT count(*) FROM orders)"
            return cluster.lab.execute(cluster.app, "psql", move.conninfo(host), "-XAtqc", insert).strip()

        move.on_source(
            "GRANT pg_create_subscription TO mover",
            "SET ROLE app",
            "CREATE TABLE orders (id serial PRIMARY KEY)",
        )
        order(move.address)
        move.copy()
        order(move.address)
        move.migrate("verify")
        move.migrate("switch", "--yes")
        move.migrate("finish", "--yes")

        assert order(move.vip) == "3|2"
        with pytest.raises(BuildFailed, match="permission denied for database"):
            order(move.address)
        assert_no_traces(move)
        move.drop_copy()
