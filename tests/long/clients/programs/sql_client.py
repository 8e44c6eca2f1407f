"""Features of SQL sessions that any driver can use; psycopg sends them."""

from contextlib import suppress

import psycopg
from cases import another_client, case, direct, lagging_standbys, main
from psycopg import errors


def session(**parameters):
    return psycopg.connect(autocommit=True, **parameters)


def last_of(*statements, **parameters):
    """Run the statements in one session, the last while another client is busy, and return its rows."""
    with session(**parameters) as db:
        for statement in statements[:-1]:
            db.execute(statement)
        with another_client():
            return db.execute(statements[-1]).fetchall()


@case
def read_own_write():
    with lagging_standbys():
        return last_of("select note(701)", "select id from notes where id = 701")


@case
def read_write_of_another_session():
    with lagging_standbys():
        last_of("select note(702)")
        return last_of("select id from notes where id = 702")


@case
def connect_to_a_new_database():
    with lagging_standbys(), direct() as writer:
        writer.execute("create database clients_new strategy file_copy")
        return last_of("select current_database()", dbname="clients_new")


@case
def view_that_writes():
    return last_of("select nextval > 0 from next_ticket")


@case
def empty_query_in_a_failed_transaction():
    """Rails checks its connection this way."""
    with session() as db:
        for statement in ("begin", "savepoint a"):
            db.execute(statement)
        with suppress(errors.UniqueViolation):
            db.execute("insert into items values (1, 'again')")
        for statement in (";", "rollback to a", "commit"):
            db.execute(statement)
        return db.info.transaction_status.name


@case
def several_statements_in_one_query():
    return last_of("begin; select note(1); savepoint a", "rollback to a", "commit", "select id from notes")


@case
def sql_prepare():
    return last_of("prepare item (int) as select name from items where id = $1", "execute item (1)")


@case
def cursor_with_hold():
    return last_of("declare report cursor with hold for select id from items order by id", "fetch report")


@case
def listen():
    with session() as listener, session() as sender:
        listener.execute("listen news")
        sender.execute("notify news, 'hello'")
        return [each.payload for each in listener.notifies(timeout=5, stop_after=1)]


@case
def session_advisory_lock():
    return last_of("select pg_advisory_lock(1)", "select pg_advisory_unlock(1)")


@case
def transaction_advisory_lock():
    with psycopg.connect() as holder:
        holder.execute("select pg_advisory_xact_lock(1)")
        return last_of("select pg_try_advisory_xact_lock(1)")


@case
def temporary_table():
    return last_of("create temp table scratch as select 1", "select * from scratch")


@case
def temporary_table_in_a_transaction():
    return last_of("begin", "create temp table scratch on commit drop as select 1", "select * from scratch")


@case
def currval():
    return last_of("select setval('tickets', 7)", "select currval('tickets')")


@case
def set_search_path():
    return last_of("set search_path = other", "select count(*) from items")


@case
def set_time_zone():
    return last_of("set time zone 'Asia/Tokyo'", "select '2020-01-01 00:00Z'::timestamptz::text")


@case
def set_local():
    return last_of("begin", "set local search_path = other", "select count(*) from items")


@case
def set_config_for_row_security():
    return last_of(
        "begin", "select set_config('app.tenant', '7', true)", "select current_setting('app.tenant')"
    )


@case
def startup_search_path():
    return last_of("select count(*) from items", options="-c search_path=other")


@case
def startup_statement_timeout():
    return last_of("show statement_timeout", options="-c statement_timeout=7min")


@case
def startup_time_zone():
    return last_of("show timezone", options="-c timezone=Asia/Tokyo")


@case
def startup_extra_float_digits():
    return last_of("select (0.1::float8 + 0.2)::text", options="-c extra_float_digits=0")


@case
def startup_read_only():
    with suppress(errors.ReadOnlySqlTransaction):
        last_of("select note(1)", options="-c default_transaction_read_only=on")
    return last_of("select note(2)", "select id from notes")


@case
def read_only_session_leaves_others_alone():
    with session() as db:
        db.execute("set session characteristics as transaction read only")
        with session() as other:
            return other.execute("select note(1)").fetchall()


@case
def settings_of_the_role():
    asked = "select count(*), current_setting('statement_timeout'), (0.1::float8 + 0.2)::text from items"
    return last_of(asked, user="clients_settings")


@case
def statement_timeout():
    with session() as db:
        with suppress(errors.QueryCanceled), db.transaction():
            db.execute("set local statement_timeout = '1s'")
            db.execute("select pg_sleep(60)")
        return db.execute("select count(*) from items").fetchall()


@case
def idle_in_transaction_session_timeout():
    """The role's timeout is 4 s, here and in the next case."""
    with session(user="clients_idle_transaction") as db, db.transaction():
        db.execute("insert into notes select 1, pg_sleep(5)")
        return db.execute("select id from notes").fetchall()


@case
def idle_session_timeout():
    with session(user="clients_idle_session") as db:
        db.execute("insert into notes select 1, pg_sleep(5)")
        return db.execute("select id from notes").fetchall()


@case
def serializable_by_default():
    return last_of("select count(*) from items", user="clients_serializable")


@case
def large_object():
    return last_of("select lo_from_bytea(4242, 'hello')", "select lo_get(4242)")


def after_a_session_in(database, statement):
    last_of("select 1", dbname=database)
    with session() as db:
        return db.execute(statement).statusmessage


@case
def database_as_template():
    return after_a_session_in("clients_template", "create database clients_copy template clients_template")


@case
def drop_database():
    return after_a_session_in("clients_dropped", "drop database clients_dropped")


main()
