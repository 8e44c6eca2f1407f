"""Each probe answers on real servers, and tells versions apart only where they differ."""

from __future__ import annotations

import pytest

from primacy.node.indexes import objects, probes
from primacy.node.upgrade import suspects
from tests.contract.upgrade.linked_nodes import create, node

pytestmark = [pytest.mark.lab, pytest.mark.slow]

SCHEMA = """
CREATE EXTENSION unaccent;
CREATE TABLE t (s text, german text COLLATE "de-x-icu");
CREATE FUNCTION plain(text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT public.unaccent($1)';
CREATE INDEX ON t (plain(s), normalize(s), initcap(german)) WHERE s ~ 'a';
"""
DEFAULT, GERMAN = 'pg_catalog."default"', 'pg_catalog."de-x-icu"'


def test_only_behaviour_that_differs_between_15_and_18_counts_as_changed() -> None:
    """Both use this machine's C library, but each has its own ICU, Unicode tables and unaccent rules."""
    with node(15, 18) as old, node(18, 18) as new:
        for server in (old, new):
            create(server, "--encoding=UTF8", "--locale=C.UTF-8")
            server.sql(SCHEMA)
        used = objects.behaviours(suspects.of_each_database(old.plan)["postgres"]) | {f"casefold:{DEFAULT}"}
        before, after = (probes.Prober.of(server.plan).answers("postgres", used) for server in (old, new))

    assert set(before) == set(after) == used
    assert used - probes.changed(used, before, after) == {
        f"{kind}:{DEFAULT}" for kind in ("case", "casefold", "classes", "libc_order")
    }
    assert {"unaccent", "normalize", f"icu_order:{GERMAN}", f"case:{GERMAN}", f"classes:{DEFAULT}"} <= used
