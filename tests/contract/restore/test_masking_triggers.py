"""A masked copy does not open with a real value that a trigger or a rule has derived from a masked one."""
# ruff: noqa: S608  # the statements are put together from constants

from __future__ import annotations

import pytest

from failover_agent.errors import RestoreFailed
from primacy.node.backup.restore.staging import masking, triggers
from primacy.node.backup.restore.staging.copy import Copy
from tests.contract.archived_server import as_postgres
from tests.contract.restore.test_masking_scripts import UPDATE, fill, private_server, server
from tests.contract.restore.test_staging import MARKER, files_with
from tests.support.postgres_versions import bin_dir

pytestmark = [pytest.mark.slow, pytest.mark.needs("root")]

__all__ = ["server"]

COPIES = """ALTER TABLE cards ADD words text, ADD seen timestamptz; UPDATE cards SET words = upper(holder);
CREATE TABLE other AS SELECT id, holder AS words FROM cards; CREATE TABLE audit (words text);"""
SEARCHED = """ALTER TABLE cards ADD search tsvector; UPDATE cards SET search = to_tsvector(holder);
CREATE TRIGGER t BEFORE {} ON cards FOR EACH ROW
  EXECUTE FUNCTION tsvector_update_trigger(search, 'pg_catalog.simple', holder)"""
HELPER = "CREATE FUNCTION keep(a text) RETURNS void LANGUAGE sql AS 'INSERT INTO public.other VALUES (0, a)';"
COMPUTES = "new.words := upper(new.holder)"
FILLS = "UPDATE other SET words = new.holder WHERE id = new.id"
AUDITS = "INSERT INTO audit VALUES (old.holder)"


def trigger(event, body, table="cards", each="ROW"):
    return f"""{COPIES}
    CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql
      AS $$ DECLARE v text; BEGIN {body}; RETURN new; END $$;
    CREATE TRIGGER t {event} ON {table} FOR EACH {each} EXECUTE FUNCTION f();"""


def mask(server, schema, script=UPDATE):
    fill(server, schema)
    with triggers.suspended(server, ["postgres"]):
        return masking.mask(server, {"postgres": script}, ["postgres"], (), lambda: 0)["postgres"]


def real_rows(server, table="cards"):
    return server.row(f"SELECT count(*) FROM public.{table} t WHERE t::text ~* '{MARKER}'")[0]


@pytest.mark.guard
@pytest.mark.parametrize(
    "schema",
    [
        pytest.param(SEARCHED.format("INSERT OR UPDATE"), id="a tsvector"),
        pytest.param(trigger("BEFORE UPDATE", COMPUTES), id="an assignment"),
        pytest.param(trigger("BEFORE UPDATE", 'v = NEW.holder; NEW."words" = v'), id="a variable"),
        pytest.param(trigger("BEFORE UPDATE", "SELECT new.holder INTO new.words"), id="INTO"),
        pytest.param(
            trigger("BEFORE UPDATE", f"IF new.holder IS DISTINCT FROM old.holder THEN {COMPUTES}; END IF"),
            id="only after a change",
        ),
    ],
)
def test_a_trigger_that_only_computes_columns_replaces_their_values(server, schema):
    masked = mask(server, schema)

    assert (real_rows(server), masked.warnings) == (0, [])
    assert server.row("SELECT tgenabled FROM pg_trigger WHERE tgname = 't'") == ("O",)


@pytest.mark.guard
@pytest.mark.parametrize(
    ("schema", "script"),
    [
        pytest.param(SEARCHED.format("INSERT"), UPDATE, id="only at INSERT"),
        pytest.param(SEARCHED.format("UPDATE OF pin"), UPDATE, id="for another column"),
        pytest.param(SEARCHED.format("UPDATE"), f"ALTER TABLE cards DISABLE TRIGGER ALL; {UPDATE}", id="off"),
        pytest.param(SEARCHED.format("UPDATE"), "ALTER TABLE cards DROP holder", id="its input is dropped"),
        pytest.param(
            SEARCHED.format("INSERT"),
            "DELETE FROM cards WHERE id = 1; UPDATE cards SET holder = id WHERE id = 2",
            id="one row",
        ),
        pytest.param(
            trigger("BEFORE UPDATE", "new.words := coalesce(new.words, new.holder)"), UPDATE, id="once"
        ),
        pytest.param(trigger("BEFORE UPDATE", "new.words := old.holder"), UPDATE, id="the former value"),
        pytest.param(trigger("BEFORE UPDATE", f"{COMPUTES}; {AUDITS}"), UPDATE, id="with an audit"),
        pytest.param(trigger("BEFORE INSERT", "new.words := to_jsonb(new)"), UPDATE, id="the whole row"),
        pytest.param(
            trigger("AFTER INSERT", "UPDATE cards SET words = new.holder WHERE id = new.id"),
            UPDATE,
            id="later",
        ),
        pytest.param(trigger("AFTER UPDATE", FILLS), UPDATE, id="another table"),
        pytest.param(trigger("AFTER UPDATE", FILLS), "DELETE FROM cards", id="of deleted rows"),
        pytest.param(
            trigger("AFTER INSERT", "PERFORM keep(new.holder)") + HELPER, UPDATE, id="by a function"
        ),
        pytest.param(
            trigger("AFTER INSERT", "INSERT INTO other SELECT id, holder FROM cards", each="STATEMENT"),
            UPDATE,
            id="for a statement",
        ),
        pytest.param(
            trigger("BEFORE INSERT", "SELECT holder INTO new.words FROM cards WHERE id = new.id", "other"),
            UPDATE,
            id="looked up",
        ),
        pytest.param(trigger("AFTER UPDATE", "EXECUTE tg_argv[0] USING new"), UPDATE, id="dynamic"),
        pytest.param(f"{COPIES} CREATE RULE t AS ON UPDATE TO cards DO {FILLS}", UPDATE, id="a rule"),
        pytest.param(
            trigger("AFTER UPDATE", AUDITS),
            f"ALTER TABLE cards ENABLE ALWAYS TRIGGER t; {UPDATE}",
            id="fired",
        ),
    ],
)
def test_a_derived_value_that_stays_fails_the_masking(server, schema, script):
    with pytest.raises(RestoreFailed, match="t on public") as failed:
        mask(server, schema, script)

    assert MARKER not in str(failed.value)


@pytest.mark.guard
@pytest.mark.parametrize(
    ("schema", "script"),
    [
        pytest.param(
            trigger("BEFORE INSERT", COMPUTES), "UPDATE cards SET holder = id, words = id", id="both"
        ),
        pytest.param(
            trigger("BEFORE INSERT", COMPUTES), f"{UPDATE} ALTER TABLE cards DROP words", id="dropped"
        ),
        pytest.param(trigger("BEFORE INSERT", COMPUTES), "UPDATE cards SET pin = id", id="not its input"),
        pytest.param(trigger("AFTER UPDATE", FILLS), f"{UPDATE} UPDATE other SET words = id", id="masked"),
        pytest.param(trigger("AFTER UPDATE", FILLS), f"{UPDATE} TRUNCATE other", id="emptied"),
        pytest.param(trigger("BEFORE UPDATE", AUDITS), UPDATE, id="an empty audit"),
        pytest.param(trigger("BEFORE UPDATE", "new.seen := now()"), UPDATE, id="a time"),
        pytest.param(trigger("BEFORE UPDATE", "RAISE 'read only'"), UPDATE, id="a refusal"),
        pytest.param(
            trigger("AFTER UPDATE", "UPDATE other SET words = now() WHERE id = new.id"), UPDATE, id="a touch"
        ),
    ],
)
def test_a_trigger_that_has_kept_nothing_masked_does_not_fail_it(server, schema, script):
    assert mask(server, schema, script).warnings == []
    assert real_rows(server, "audit") == 0


@pytest.mark.guard
def test_the_line_that_the_refusal_offers_accepts_only_that_trigger(server):
    schema = trigger("AFTER UPDATE", FILLS)
    with pytest.raises(RestoreFailed) as failed:
        mask(server, schema)
    script = f"{failed.value.hint.split('`')[1]}\r\n{UPDATE}"

    (warning,) = mask(server, schema, script).warnings
    assert "public.other" in warning
    with pytest.raises(RestoreFailed, match="second on"):
        mask(server, f"{schema} CREATE TRIGGER second AFTER INSERT ON cards EXECUTE FUNCTION f()", script)


@pytest.mark.parametrize("version", [13, 17])
def test_no_file_keeps_a_value_that_a_partitions_trigger_has_computed(version):
    partitioned = f"""DROP TABLE cards; CREATE TABLE cards (id int, holder text) PARTITION BY LIST (id);
        CREATE TABLE all_cards PARTITION OF cards DEFAULT; INSERT INTO cards VALUES (1, '{MARKER}');
        {trigger("BEFORE UPDATE", COMPUTES)} DROP TABLE other"""
    with private_server(bin_dir(version)) as server:
        fill(server, partitioned)
        copy = Copy(server, server.work_dir / "main", {"postgres": UPDATE}, detaches=True)

        copy.prepare(lambda: 0)

        as_postgres(server.bin_dir / "pg_ctl", "-D", server.data_dir, "stop")
        copy.release()
        assert files_with(MARKER, server.work_dir) == []
