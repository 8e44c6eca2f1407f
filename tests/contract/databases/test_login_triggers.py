"""A login trigger that works for clients neither runs in our privileged sessions nor keeps them out."""

from __future__ import annotations

import psycopg
import pytest

from failover_agent.adapters.postgres.access import session
from primacy.node.backup import markers, runner
from primacy.node.backup.settings import Settings
from primacy_base.common import session_options
from primacy_base.hosts.update import services as update_services
from tests.contract.upgrade.linked_nodes import create, node

pytestmark = [pytest.mark.lab, pytest.mark.slow]

TRIGGER = """
CREATE TABLE logins (name text);
CREATE FUNCTION note() RETURNS event_trigger LANGUAGE plpgsql
  AS 'BEGIN INSERT INTO logins VALUES (session_user); END';
CREATE EVENT TRIGGER note ON login EXECUTE FUNCTION note()
"""


def test_sessions_that_enter_a_users_database_fire_no_login_trigger() -> None:
    with node(17, 18) as server:
        create(server)
        server.sql("CREATE ROLE plain LOGIN")
        server.sql("CREATE DATABASE shop")
        server.sql(TRIGGER, "shop")
        where = session.conninfo(server.plan, "test", "shop")

        for options in (
            session.local(server.plan),
            runner.SESSION,
            session_options.options(update_services._SETTINGS),
        ):
            with psycopg.connect(where, options=options) as ours:
                assert ours.execute("TABLE public.logins").fetchall() == []
        of_backups = Settings("c", 7, postgres_socket=str(server.plan.socket_dir))
        done = of_backups.sql("SELECT count(*) FROM public.logins", "shop", **markers.SESSION)
        assert done.out.strip() == "0", done.err
        psycopg.connect(where, dbname="postgres", user="plain", options=session.unprivileged(17)).close()
        assert server.sql("TABLE logins", "shop") == "postgres"
