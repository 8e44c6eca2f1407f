"""This version reads the tables that 0.4.0 keeps in the database `postgres`, restored from their dump."""

from __future__ import annotations

import contextlib
from dataclasses import asdict

import pytest

from failover_agent.json_values import encode
from primacy.node.backup.markers import RestoreMarkers
from primacy.node.backup.settings import Settings
from primacy.node.migrate.server import Server
from primacy.node.migrate.state import Store
from tests.contract.postgres_nodes import newest_bin_dir
from tests.support.postgres_versions import major_version
from tests.unit.released.stored import V0_4, lost

pytestmark = pytest.mark.lab


@pytest.fixture
def restored(server):
    target = server(major_version(newest_bin_dir()), "target")
    for statements in V0_4["tables"].values():
        target.sql("\n".join(statements), database="postgres")
    return target


def test_a_migration_keeps_its_state_and_its_open_request(restored):
    with contextlib.closing(Server("target", restored.local())) as target:
        migration = Store(target).load()
        request, result = Store(target).request_and_result()

    assert lost(V0_4["shown"]["migration"], encode(migration)) == {}
    assert (request["verb"], result["id"]) == ("switch", "earlier")


def test_the_restore_markers_are_read_as_they_were(restored):
    settings = Settings("c", 7, postgres_socket=str(restored.root), postgres_port=restored.port)
    markers = RestoreMarkers(settings)

    assert lost(V0_4["shown"]["markers"], [asdict(row) for row in markers.rows()]) == {}
