"""A restore prefetches only planned WAL, and no later recovery finds it."""

import pytest

from failover_agent.adapters.fetch_wal import PREFETCHED
from failover_agent.adapters.postgres.rebuild.executor import FETCH
from tests.contract.archived_server import CLUSTER, archived_server, as_postgres

pytestmark = pytest.mark.needs("root")


@pytest.fixture
def server():
    with archived_server() as server:
        yield server


@pytest.fixture
def names(server):
    write = "insert into rows values (2); select pg_walfile_name(pg_switch_wal())"
    written = [server.ask(write) for _ in range(7)]
    server.pgbackrest("check")
    return written


def fetch(server, plan, name, ends_well=True):
    ours = (*FETCH, f"{plan[0]}-{plan[-1]}", "", 1, name, "fetched")
    theirs = ("pgbackrest", f"--config={server.config}", f"--stanza={CLUSTER}")
    return as_postgres("env", "-C", server.place / "old", *ours, *theirs, ends_well=ends_well)


def test_prefetched_wal_ends_with_the_plan_and_is_gone_after_a_crash(server, names):
    data = server.place / "old"
    fetch(server, names[:5], names[0])
    assert sorted(path.name for path in (data / PREFETCHED).iterdir()) == names[1:5]

    (server.place / "repo").rename(server.place / "away")
    fetch(server, names[:5], names[1])
    assert (data / "fetched").read_bytes() == (data / "pg_wal" / names[1]).read_bytes()

    server.stop(data, "immediate")
    server.start(data)
    assert not (data / PREFETCHED).exists()


def test_a_damaged_segment_in_a_batch_aborts_recovery_when_its_turn_comes(server, names):
    (stored,) = server.place.glob(f"repo/archive/*/*/*/{names[2]}-*")
    stored.write_bytes(stored.read_bytes()[:-20])

    fetch(server, names, names[0])
    fetch(server, names, names[1])

    assert "FATAL" in fetch(server, names, names[2], ends_well=False)
