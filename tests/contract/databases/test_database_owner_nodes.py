"""As test_database_owner.py, for the programs that run on the nodes."""

from __future__ import annotations

import json
import shutil
import time
from dataclasses import replace
from types import SimpleNamespace
from typing import Any

import pytest

from failover_agent.adapters.postgres.access import logins as own_logins
from failover_agent.adapters.postgres.access.own_roles import OwnRoles
from failover_agent.adapters.postgres.access.sql import LocalSql
from failover_agent.adapters.postgres.data_dir import tablespaces
from failover_agent.adapters.postgres.plan import REWINDER, PostgresPlan
from failover_agent.adapters.postgres.rebuild import space
from failover_agent.adapters.probes.commits import _SAMPLE
from failover_agent.adapters.probes.sessions import SessionProbe
from primacy.node.ctl.doctor import unprotected_commits
from primacy.node.drill import node, writer
from primacy.node.monitor import context
from primacy.node.prewarm import main as prewarm
from primacy.node.rotation import logins
from primacy.node.rotation.settings import Role, Settings
from primacy.node.upgrade import extensions
from tests.contract.databases.owned_server import Owned, owned, planted
from tests.contract.logins.test_ldap_sync import LIBRARIES
from tests.contract.postgres_nodes import until
from tests.support.postgres_plan import PLAN
from tests.support.postgres_versions import major_version

__all__ = ["owned", "planted"]
pytestmark = [pytest.mark.lab, pytest.mark.slow]

# The directory is left out: it has no part in the sessions.
LDAP_SYNC = """
import json, sys
sys.path[:0] = ["src", sys.argv[2]]
from primacy_base.hosts import ldap_sync
ldap_sync.search = lambda _: ({"kim": {"primacy_directory"}}, [])
sys.exit(ldap_sync.sync(json.loads(sys.argv[1])) or None)
"""


@pytest.fixture
def plan(owned: Owned) -> PostgresPlan:
    """The other member, db1, is this server too."""
    secret = owned.place / "secret"
    secret.write_text("secret\n")
    shutil.chown(secret, "postgres")
    return replace(
        PLAN,
        version=major_version(owned.server.bin_dir),
        bin_dir=owned.server.bin_dir,
        data_dir=owned.place / "old",
        socket_dir=owned.place,
        replication_port=5432,
        members={"db1": str(owned.place), "db2": str(owned.place)},
        replication_secret=secret,
        rewind_secret=secret,
        run_dir=owned.place,
        state_dir=owned.place,
    )


def test_the_agents_queries_and_probes(plan: PostgresPlan) -> None:
    sql, probe = LocalSql(plan), SessionProbe(plan)

    assert isinstance(sql.observe(30), tuple)
    assert sql.again("the probe of commits", _SAMPLE, 30)
    unprotected_commits.outside(plan)
    until(lambda: probe.round(time.monotonic()) or probe.answered > 0)
    sql.forget()
    probe.pause()


def test_the_agents_roles_and_their_sessions_on_other_members(plan: PostgresPlan) -> None:
    alone = replace(plan, members={plan.node: plan.members[plan.node]})

    assert OwnRoles(alone, pytest.fail).mend()

    assert own_logins.prove_login(plan, "db1", REWINDER) == plan.version
    assert tablespaces.of_member(plan, "db1") == ()
    assert space.sizes_on(plan, "db1")
    assert prewarm.run(plan, 0) == 0
    assert list(prewarm._fetch(plan, "db1"))


def test_the_monitor(owned: Owned, plan: PostgresPlan) -> None:
    owned.sql(f"CREATE ROLE {context.ROLE} LOGIN IN ROLE pg_monitor")
    monitor: Any = SimpleNamespace(config=SimpleNamespace(postgres=plan))

    with context.Monitor.connect(monitor, "test") as session:
        assert session.execute("SELECT pg_is_in_recovery()").fetchall() == [(False,)]


def test_a_drill(owned: Owned, plan: PostgresPlan) -> None:
    drilled = object.__new__(node.Node)  # without its lease table
    drilled.postgres = plan
    drill: Any = SimpleNamespace(began_at=time.time(), verifier="secret")

    writer.check_unpublished(plan, "switchover")
    drilled.create_login(drill)

    assert drilled.drop_login()


def test_a_rotation_of_the_owners_password(owned: Owned) -> None:
    with logins.connect(Settings((), "", (), (), postgres_socket=str(owned.place))) as session:
        rotated = logins.Logins(session, Role("app", ("app_a", "app_b"), "secret", 30))
        rotated.create()
        rotated.mirror()

        assert rotated.set_password("app_a", "new")
        rotated.wait_for_replay((), 1)


def test_the_update_of_extensions_after_a_major_upgrade(owned: Owned, plan: PostgresPlan) -> None:
    owned.sql("CREATE EXTENSION pg_trgm SCHEMA public VERSION '1.4'", "shop")

    assert [(one.name, one.error) for one in extensions.update(plan)] == [("pg_trgm", "")]


def test_the_ldap_sync(owned: Owned) -> None:
    settings = {
        "socket": str(owned.place),
        "port": 5432,
        "declared": [],
    }

    done = owned.isolated("/usr/bin/python3", "-B", "-c", LDAP_SYNC, json.dumps(settings), LIBRARIES)

    assert done.returncode == 0, done.stderr
    assert owned.sql("SELECT rolcanlogin FROM pg_roles WHERE rolname = 'kim'") == [(True,)]
