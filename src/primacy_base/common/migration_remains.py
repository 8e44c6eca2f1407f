"""Removes from restored data what a migration had there at the target time.

No migration can continue across a restore. Its service would replicate from a source that is long gone, and
`--freeze-schema` would refuse all DDL. If the data was a subscriber's, its sequences never advanced.

Every step can be repeated after a crash.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import Any

from .database_names import CONNECTABLE

# Runs statements in a database as a superuser, and returns the first row of the first, if it has one.
Ask = Callable[[str, str], Sequence[Any] | None]

SHOWN = 10
_SUBSCRIBED = "host=/nonexistent/subscribed"
# Without a slot or an address, DROP SUBSCRIPTION leaves the publisher alone. The address tells a repeated run
# that the subscription was enabled.
_DETACH = f"""
UPDATE pg_subscription SET subenabled = false, subslotname = NULL,
       subconninfo = CASE WHEN subenabled OR subconninfo = '{_SUBSCRIBED}' THEN '{_SUBSCRIBED}'
                          ELSE 'host=/nonexistent' END
 WHERE subname = 'primacy_migration'
"""  # noqa: S608
_SURVEY = f"""
SELECT EXISTS (SELECT FROM pg_subscription WHERE subname = 'primacy_migration')
       OR to_regrole('primacy_migration') IS NOT NULL
       OR to_regnamespace('primacy_migration_state') IS NOT NULL,
       ARRAY({CONNECTABLE})::text[],
       ARRAY(SELECT datname::text FROM pg_subscription JOIN pg_database d ON d.oid = subdbid
              WHERE subname = 'primacy_migration' AND subconninfo = '{_SUBSCRIBED}'
                AND datname IN ({CONNECTABLE}))
"""  # noqa: S608
# A sequence belongs to a column, or is named in its default.
_ADVANCE = """
DO $$ DECLARE one record; edge numeric; next numeric; BEGIN
  FOR one IN
    SELECT DISTINCT s.seqrelid::regclass AS sequence, seqincrement, seqmin, seqmax,
           attrelid::regclass AS owner, attname
      FROM pg_sequence s
      JOIN (SELECT objid, refobjid, refobjsubid FROM pg_depend
             WHERE classid = 'pg_class'::regclass AND refclassid = classid AND deptype IN ('a', 'i')
            UNION
            SELECT refobjid, adrelid, adnum FROM pg_depend JOIN pg_attrdef d ON d.oid = objid
             WHERE classid = 'pg_attrdef'::regclass AND refclassid = 'pg_class'::regclass
           ) uses (sequence, owner, number) ON uses.sequence = s.seqrelid
      JOIN pg_attribute ON (attrelid, attnum) = (uses.owner, uses.number)
      JOIN pg_class c ON c.oid = attrelid JOIN pg_type t ON t.oid = atttypid
     WHERE relkind IN ('r', 'p') AND relpersistence = 'p' AND NOT seqcycle
       AND coalesce(nullif(typbasetype, 0), atttypid)::regtype IN ('int2', 'int4', 'int8', 'numeric')
  LOOP
    EXECUTE format('SELECT %s(%2$I) FROM %3$s WHERE %2$I BETWEEN $1 AND $2',
                   CASE WHEN one.seqincrement > 0 THEN 'max' ELSE 'min' END, one.attname, one.owner)
       INTO edge USING one.seqmin, one.seqmax;
    EXECUTE format('SELECT last_value::numeric + is_called::int * $1 FROM %s', one.sequence)
       INTO next USING one.seqincrement;
    IF (edge - next) * one.seqincrement >= 0 THEN
      PERFORM setval(one.sequence, edge::bigint);
    END IF;
  END LOOP;
END $$
"""
_REMOVE = """
DO $$ BEGIN
  SET LOCAL session_replication_role = replica;  -- no event triggers
  SET LOCAL lock_timeout = '2s';  -- a prepared transaction may hold a lock
  DROP SUBSCRIPTION IF EXISTS primacy_migration;
  IF to_regclass('primacy_migration.marker') IS NOT NULL THEN
    DROP PUBLICATION IF EXISTS primacy_migration;
    DROP SCHEMA primacy_migration CASCADE;
  END IF;
END $$
"""
# A switch from a foreign source moves the privilege CONNECT, and may have been halfway.
_FORGET = """
DO $$ DECLARE one record; BEGIN
  IF to_regclass('primacy_migration_state.migration') IS NULL THEN
    RETURN;
  END IF;
  FOR one IN
    SELECT datname, role, may_grant::bool
      FROM primacy_migration_state.migration, jsonb_array_elements(state -> 'databases') moved,
           jsonb_each_text(moved -> 'grantees') grantees (role, may_grant), pg_database
     WHERE state ->> 'phase' = 'switching' AND state -> 'options' ->> 'generation' = 'false'
       AND datname = moved ->> 'name' AND (role = '' OR role IN (SELECT rolname FROM pg_roles))
  LOOP
    EXECUTE format('GRANT CONNECT ON DATABASE %I TO %s %s', one.datname,
                   CASE WHEN one.role = '' THEN 'PUBLIC' ELSE quote_ident(one.role) END,
                   CASE WHEN one.may_grant THEN 'WITH GRANT OPTION' END);
  END LOOP;
  SET LOCAL session_replication_role = replica;
  DROP SCHEMA primacy_migration_state CASCADE;
END $$
"""
_DROP_ROLE = """
DO $$ BEGIN
  IF to_regrole('primacy_migration') IS NOT NULL THEN
    SET LOCAL session_replication_role = replica;
    ALTER ROLE primacy_migration NOLOGIN NOSUPERUSER NOREPLICATION PASSWORD NULL;
    IF NOT EXISTS (SELECT FROM pg_shdepend WHERE refobjid = to_regrole('primacy_migration')
                      AND refclassid = 'pg_authid'::regclass AND deptype = 'o') THEN
      DROP OWNED BY primacy_migration;  -- it owns nothing, so this only revokes its privileges
    END IF;
    BEGIN
      DROP ROLE primacy_migration;
    EXCEPTION WHEN dependent_objects_still_exist THEN NULL;
    END;
  END IF;
END $$
"""


def remove(
    ask: Ask, refused: type[Exception], *, keeps_role: bool = False, only: str | None = None
) -> Iterator[str]:
    """Do the work, in all databases or `only` one, and yield the warnings. `ask` raises `refused`."""
    ask("postgres", _DETACH)
    row = ask("postgres", _SURVEY)
    assert row is not None, "the query returns one row"
    has_remains, databases, subscribers = row
    if not has_remains:
        return

    if only is not None:
        databases = [only]
        subscribers = [name for name in subscribers if name == only]
    if subscribers:
        names = ", ".join(subscribers[:SHOWN])
        yield (
            f"at the target time, a migration was still replicating into {names}, so the data may lack"
            " commits. The sequences that number a column now continue after its largest value; check any"
            " others"
        )

    # The state first, because the migration's service acts on it.
    steps = [("postgres", _FORGET)]
    steps += [(database, _ADVANCE) for database in subscribers]
    steps += [(database, _REMOVE) for database in databases]
    if not keeps_role:
        steps.append(("postgres", _DROP_ROLE))

    for database, statement in steps:
        try:
            ask(database, statement)
        except refused as error:
            what = "advance the sequences" if statement is _ADVANCE else "drop primacy_migration's objects"
            yield f"could not {what} in {database}, which is left to you: {error.args[0].splitlines()[0]}"
