"""psycopg's own features: prepared statements, COPY, pipelines, cursors, cancelling."""

import threading
import time
from contextlib import suppress

import psycopg
from cases import another_client, case, direct, main
from psycopg import connect, errors

ITEM = "select name from items where id = %s"
NOTE = "insert into notes values (%s, %s)"
NOTES = "select id from notes order by id"


@case
def prepared_statements():
    with connect(autocommit=True) as db:
        first = [db.execute(ITEM, [n]).fetchone() for n in range(1, 9)]  # the sixth is prepared
        with another_client():
            db.execute(NOTE, [1, "a"])
            return first, db.execute(ITEM, [9]).fetchone()


@case
def prepared_statements_after_rollback():
    with connect() as db:
        found = []
        for _ in range(3):
            found += [db.execute(ITEM, [n]).fetchone() for n in range(1, 9)]
            db.execute(NOTE, [1, "a"])
            db.rollback()  # psycopg deallocates its statements
        return found


@case
def prepared_statement_after_migration():
    """A new session prepares the same text after the table has changed."""
    found = []
    for change in ("create table grows as select 1 as a", "alter table grows add b int"):
        with connect(autocommit=True) as db:
            db.execute(change)
            found.append(db.execute("select * from grows", prepare=True).fetchall())
    return found


@case
def savepoints():
    with connect() as db:
        db.execute(ITEM, [1])
        db.execute(NOTE, [1, "a"])
        with suppress(errors.UniqueViolation), db.transaction():
            db.execute(NOTE, [1, "again"])
        with suppress(errors.DivisionByZero), db.transaction():
            db.execute("select 1 / (id - 1) from items")
        db.execute(NOTE, [2, "b"])
        return db.execute(NOTES).fetchall()


@case
def failed_read_aborts_the_transaction():
    with connect() as db:
        with suppress(errors.DivisionByZero):
            db.execute("select 1 / (id - %s) from items", [1])
        with suppress(errors.InFailedSqlTransaction):
            db.execute(NOTE, [1, "a"])
        db.commit()
        return db.execute(NOTES).fetchall()


@case
def copy_in_and_out():
    with connect(autocommit=True) as db, db.cursor() as cursor:
        with cursor.copy("copy items to stdout") as source:
            rows = list(source.rows())
        with cursor.copy("copy notes from stdin") as target:
            for row in rows:
                target.write_row(row)
        with cursor.copy("copy notes to stdout (format binary)") as source:
            return len(rows), sum(map(len, source))


@case
def copy_with_a_bad_row():
    with connect(autocommit=True) as db, db.cursor() as cursor:
        with suppress(errors.InvalidTextRepresentation), cursor.copy("copy notes from stdin") as target:
            target.write("1\ta\nx\tb\n")
        return db.execute(NOTES).fetchall()


@case
def copy_out_extended():
    with connect(autocommit=True) as db:
        db.pgconn.exec_params(b"copy items to stdout", None)
        rows = sum(1 for _ in iter(lambda: db.pgconn.get_copy_data(0)[0], -1))
        return rows, [result.command_status for result in iter(db.pgconn.get_result, None)]


@case
def copy_in_extended():
    with connect(autocommit=True) as db:
        db.pgconn.nonblocking = 0
        db.pgconn.exec_params(b"copy notes from stdin", None)
        db.pgconn.put_copy_data(b"1\ta\n2\tb\n")
        db.pgconn.put_copy_end()
        ends = [result.command_status for result in iter(db.pgconn.get_result, None)]
        return ends, db.execute(NOTES).fetchall()


@case
def pipeline():
    with connect(autocommit=True) as db, db.pipeline():
        before = db.execute(ITEM, [1])
        db.cursor().executemany(NOTE, [(n, "a") for n in range(200)])
        after = db.execute("select count(*) from notes")
        return before.fetchall(), after.fetchall()


@case
def pipeline_with_an_error():
    with connect(autocommit=True) as db:
        with suppress(errors.UniqueViolation):
            db.cursor().executemany(NOTE, [(n, "a") for n in (1, 2, 2, 3)])
        db.execute(NOTE, [4, "a"])
        return db.execute(NOTES).fetchall()


@case
def cursor():
    with connect() as db, db.cursor("report") as rows:
        rows.execute("select id from items where id > %s order by id", [10])
        return rows.fetchmany(3), sum(1 for _ in rows)


@case
def cancel():
    running = "select 1 from pg_stat_activity where wait_event = 'PgSleep' and usename = current_user"

    def cancel_when_running():
        with direct() as writer:
            while not writer.execute(running).fetchone():
                time.sleep(0.05)
        db.cancel_safe()

    with connect(autocommit=True) as db:
        threading.Thread(target=cancel_when_running, daemon=True).start()
        try:
            return db.execute("select pg_sleep(60)").fetchall()
        except errors.QueryCanceled as error:
            return error.sqlstate, db.execute(ITEM, [1]).fetchone()


@case
def two_phase_commit():
    with connect() as db:
        db.tpc_begin("order 1")
        db.execute(NOTE, [1, "a"])
        db.tpc_prepare()
        db.tpc_commit()
        return db.execute(NOTES).fetchall()


@case
def isolation_levels():
    found = []
    for level in psycopg.IsolationLevel:
        with connect() as db:
            db.isolation_level = level
            found += db.execute("select current_setting('transaction_isolation') from items limit 1")
    return found


@case
def notices():
    said = []
    with connect(autocommit=True) as db:
        db.add_notice_handler(lambda notice: said.append(notice.message_primary))
        db.execute("do $$ begin raise notice 'hello'; end $$")
    return said


@case
def target_session_attrs():
    with connect(target_session_attrs="read-write") as db:
        return db.execute(ITEM, [1]).fetchone()


@case
def channel_binding():
    with connect(channel_binding="require") as db:
        return db.execute(ITEM, [1]).fetchone()


main()
