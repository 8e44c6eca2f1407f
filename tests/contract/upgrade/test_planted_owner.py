"""As tests/contract/databases/test_database_owner.py, for a major upgrade and for amcheck."""

from __future__ import annotations

import pytest

from primacy.node.upgrade.finish import Finish
from primacy.node.verify import indexes
from tests.contract.databases.owned_server import OBJECTS, SETTINGS
from tests.contract.upgrade.linked_nodes import create, node
from tests.contract.upgrade.test_checks import check, refusals, target_of
from tests.contract.upgrade.test_finish import upgrade

pytestmark = [pytest.mark.lab, pytest.mark.slow]

# ANALYZE, REINDEX and amcheck must call this function, and may do so only as the table's owner.
INDEX = """
CREATE FUNCTION public.climb() RETURNS void LANGUAGE plpgsql AS $$ BEGIN
  RAISE LOG 'index function ran as % for %', current_user, session_user;
  BEGIN SET LOCAL ROLE NONE; EXCEPTION WHEN OTHERS THEN END;
  BEGIN ALTER ROLE app SUPERUSER; EXCEPTION WHEN OTHERS THEN END;
END $$;
CREATE FUNCTION public.words(text) RETURNS tsvector IMMUTABLE LANGUAGE plpgsql
  AS $$ BEGIN PERFORM public.climb(); RETURN pg_catalog.to_tsvector('english', $1); END $$;
CREATE TABLE public.notes AS SELECT 'running' AS body;
CREATE INDEX ON public.notes (public.words(body), to_tsvector('english', body));
"""


def test_the_owner_of_a_database_gains_nothing_from_an_upgrade() -> None:
    with node(15, 17) as primary:
        create(primary, "--encoding=UTF8")
        primary.sql("CREATE ROLE app LOGIN; CREATE DATABASE shop OWNER app")
        # Of the views, those on catalogs whose columns change would be refused.
        objects = OBJECTS.replace(",pg_namespace,pg_database,pg_class", "")
        objects = objects[: objects.index("CREATE FUNCTION public.to_jsonb")]
        primary.sql(f"SET SESSION AUTHORIZATION app; {objects} {INDEX}", "shop")
        settings = SETTINGS | {"local_preload_libraries": "''"}  # a missing library is refused
        primary.sql("".join(f"ALTER DATABASE shop SET {name} = {value};" for name, value in settings.items()))
        start = (primary.place / "log").stat().st_size

        assert refusals(check(primary, allow_reindex=True)) == []
        upgraded = upgrade(primary)
        finished = Finish(upgraded.plan, target_of(primary, allow_reindex=True), lambda: None).run()
        checked = indexes.check(upgraded.plan, 0, lambda *_: None)

        assert (finished["pending"], finished["error"]) == ([], "")
        assert (checked.corrupt, checked.not_checked) == ([], [])
        logged = (primary.place / "log").read_bytes()[start:].decode()
        assert "LOG:  index function ran as app" in logged
        assert "LOG:  index function ran as postgres" not in logged
        assert "LOG:  planted code ran" not in logged
        assert upgraded.sql("SELECT rolsuper FROM pg_roles WHERE rolname = 'app'") == "f"
