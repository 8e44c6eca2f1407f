"""Which of pgpool's two addresses each kind of statement of a split role must reach."""

from __future__ import annotations

from dataclasses import dataclass

WRITER, READER = "writer", "reader"
BOTH = "both"

OBJECTS = """
    create table land (id int primary key, word text);
    insert into land select n, 'word' from generate_series(1, 9) n;
    create table land_log (at timestamptz default now());
    create unlogged table land_unlogged (id int);
    create sequence land_seq;
    create materialized view land_kept as select count(*) from land;
    create function land_writes() returns int language sql as
        'insert into land_log default values returning 1';
    create function land_reads() returns bigint language sql volatile as 'select count(*) from land';
    create function land_stable() returns bigint language sql stable as 'select count(*) from land';
    create procedure land_call() language sql as 'insert into land_log default values';
    create view land_regclass_writes as select land_writes();
"""
# The view has its name for pgpool_writer_patterns: a team adds the names of its own views there.
NO_OBJECTS = """
    drop view if exists land_regclass_writes;
    drop materialized view if exists land_kept;
    drop function if exists land_writes, land_reads, land_stable;
    drop procedure if exists land_call;
    drop table if exists land, land_log, land_unlogged;
    drop sequence if exists land_seq;
"""


@dataclass(frozen=True, slots=True)
class Case:
    """A statement, and what its session did before."""

    reaches: str
    statement: str
    before: tuple[str, ...] = ()
    simple_only: bool = False  # libpq has no other way to send it, or pgpool 4.6.1 no way to pass it on


INSERT = "insert into land_log default values"
BEGIN = ("begin",)

CASES = (
    # plain reads
    Case(READER, "select * from land"),
    Case(READER, "table land"),
    Case(READER, "values (1), (2)"),
    Case(READER, "select now()"),
    Case(READER, "select land_stable()"),
    Case(READER, "with few as (select * from land limit 2) select * from few"),
    Case(READER, "select * from land_kept"),
    Case(READER, "show work_mem"),
    Case(READER, "copy (select * from land) to stdout", simple_only=True),
    Case(READER, "copy land to stdout", simple_only=True),
    Case(READER, "execute reads", ("prepare reads as select * from land",)),
    Case(READER, "select * from land", BEGIN),
    Case(READER, "select * from land", ("begin read only",)),
    # an ORM's comments
    Case(READER, "/* orders#index */ select * from land"),
    Case(READER, "select * from land /* orders#index */"),
    Case(READER, "-- orders#index\nselect * from land"),
    # writes
    Case(WRITER, INSERT),
    Case(WRITER, "with new as (insert into land_log default values returning 1) select * from new"),
    Case(WRITER, "select * into land_into from land", BEGIN),
    Case(WRITER, "create table land_as as select * from land", BEGIN),
    Case(WRITER, "execute writes", (f"prepare writes as {INSERT}",)),
    Case(WRITER, "call land_call()"),
    Case(WRITER, "do 'begin perform land_writes(); end'"),
    Case(WRITER, f"select 1; {INSERT}", simple_only=True),
    Case(WRITER, "select lo_create(0)"),
    # reads that write, lock, or may
    Case(WRITER, "select * from land for update"),
    Case(WRITER, "select * from land for share"),
    Case(WRITER, "select nextval('land_seq')"),
    Case(WRITER, "select currval('land_seq')", ("select nextval('land_seq')",)),
    Case(WRITER, "select setval('land_seq', 7)"),
    Case(WRITER, "select land_writes()"),
    Case(WRITER, "select public.land_writes()"),
    Case(WRITER, "select * from land_writes()"),
    Case(WRITER, "select * from land where id = land_writes()"),
    Case(WRITER, "select land_reads()"),
    Case(WRITER, "select random()"),
    Case(WRITER, "select pg_sleep(0)"),
    Case(WRITER, "select * from land_regclass_writes"),
    Case(WRITER, "select txid_current()"),
    Case(WRITER, "select pg_advisory_lock(7)"),
    Case(WRITER, "select pg_advisory_unlock(7)", ("select pg_advisory_lock(7)",)),
    Case(WRITER, "select pg_try_advisory_xact_lock(7)"),
    Case(WRITER, "lock table land in share mode", BEGIN),
    Case(WRITER, "declare all_of_it cursor for select * from land", BEGIN),
    Case(WRITER, "fetch 2 from all_of_it", (*BEGIN, "declare all_of_it cursor for select * from land")),
    # what the session did before counts
    Case(WRITER, "select * from land", (*BEGIN, INSERT)),
    Case(WRITER, "select * from land", (INSERT,)),
    Case(WRITER, "select * from land", (*BEGIN, "set local work_mem = '8MB'")),
    Case(WRITER, "select * from land", ("begin isolation level serializable",)),
    # what only the primary has
    Case(WRITER, "select * from land_mine", ("create temp table land_mine (id int)",)),
    Case(WRITER, "select 'land_mine'::regclass", ("create temp table land_mine (id int)",)),
    Case(WRITER, "select * from land_unlogged"),
    # about the server itself
    Case(WRITER, "select relname from pg_catalog.pg_class limit 1"),
    Case(WRITER, "select pid from pg_stat_activity"),
    Case(WRITER, "select pg_is_in_recovery()"),
    Case(WRITER, "select pg_current_wal_lsn()"),
    # messages
    Case(WRITER, "select pg_notify('land', 'word')"),
    Case(WRITER, "listen land"),
    Case(WRITER, "notify land"),
    # plans
    Case(WRITER, "explain select * from land"),
    Case(WRITER, "explain analyze select * from land"),
    Case(WRITER, f"explain analyze {INSERT}"),
    Case(WRITER, "explain analyze select land_writes()"),
    # maintenance
    Case(WRITER, "vacuum land"),
    Case(WRITER, "analyze land"),
    Case(WRITER, "refresh materialized view land_kept"),
    # the session's settings
    Case(BOTH, "set work_mem = '8MB'"),
    Case(WRITER, "select set_config('work_mem', '8MB', false)"),
)
