"""The commands that `primacy extract` and its guides print undo the accident, or the difference was named.

Two real servers begin with the same database: one is the cluster, the other the temporary instance after its
restore. `test_extract.py` covers that restore.
"""
# ruff: noqa: S608  # the statements are put together from constants

from __future__ import annotations

import contextlib
import gzip
import json
import re
import shlex
import shutil
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path
from unittest.mock import Mock

import pytest
from click.testing import CliRunner

from primacy.cli.commands.extract import command
from primacy.node.backup.extract import dump
from primacy.node.backup.extract.request import Request
from primacy.node.backup.restore.private_server import PrivateServer
from tests.contract.archived_server import as_postgres
from tests.contract.postgres_nodes import newest_bin_dir
from tests.contract.restore.test_masking_scripts import private_server
from tests.support.postgres_versions import major_version

pytestmark = pytest.mark.needs("root")

GUIDES = Path(__file__).parents[3] / "docs/how-to"
USER = {"search_path": None, "session_replication_role": None}
PRIMACY = """
primacy() {
    if [ "$1" = ssh ]; then shift 6; fi
    runuser -u postgres -- env --chdir=/ PATH="$BIN:$PATH" "$@"
}
"""
TENANTS = """
create schema private;
create table members (id serial primary key, tenant name);
create table notes (tenant name, member int references members, number int default nextval('members_id_seq'));
create statistics spread on id, tenant from members;
insert into members (tenant) values ('analyst');
insert into notes values ('analyst', 1), ('other', null);
alter table notes enable row level security;
create policy everyone on notes using (true);
create policy own on notes as restrictive using (tenant in (select tenant from members));
comment on policy own on notes is 'it''s theirs';
grant select on notes, members to analyst;
create function first_member() returns members language sql as 'select * from members limit 1';
create function private.audit() returns trigger language plpgsql as 'begin return new; end';
create trigger audit before update on notes for each row execute function private.audit();
alter table notes enable always trigger audit;
create function private.is_named(name) returns bool immutable language sql as 'select $1 is not null';
alter table notes add constraint named check (private.is_named(tenant));
comment on constraint named on notes is 'always';
create domain login as name check (private.is_named(value));
create table private.old_notes () inherits (notes);
create view tenants as select tenant from members;
create function tenant_count() returns bigint language plpgsql
    as 'begin return count(*) from public.tenants; end';
create materialized view counted as select tenant_count(), count(*) from tenants;
create unique index on counted (count);
create publication feed for table members;
"""
PRIVILEGES = """
create table cards (id serial, number text, holder text);
create function last_card() returns cards language sql as 'select * from cards limit 1';
alter default privileges grant select on tables to analyst;
alter default privileges grant usage on sequences to analyst;
alter default privileges revoke execute on functions from public;
grant select (holder) on cards to analyst;
grant insert on cards to clerk with grant option;
set role clerk; grant insert on cards to analyst; reset role;
"""
PAYMENTS = """
create table payers (id int primary key); insert into payers values (1);
create table payments (id int, month int, payer int references payers, primary key (id, month))
    partition by list (month);
create index on payments (payer);
create table march partition of payments for values in (3);
create table april partition of payments for values in (4) partition by hash (id);
create table all_april partition of april for values with (modulus 1, remainder 0);
create index only_march on march (id);
create trigger same before update on payments
    for each row execute function suppress_redundant_updates_trigger();
create table refunds (id int, month int, foreign key (id, month) references payments);
insert into payments values (1, 3, 1), (2, 4, 1);
insert into refunds values (1, 3), (2, 4);
"""
PEOPLE = """
create schema extensions; create extension citext schema extensions;
create table people (id int primary key, mail extensions.citext not null unique check (mail <> ''), age int);
create table guests (party int, mail extensions.citext) partition by list (party);
create table all_guests partition of guests default;
create view mailing as select mail from people;
grant select (mail) on people to analyst;
insert into people values (1, 'A@b', 30), (2, E'c\\n\\\\.\\n', 40);
insert into guests values (1, 'x'), (1, 'y'), (2, null);
"""
ORDERS = """
create table orders (id int generated always as identity primary key, total float8,
                     tax float8 generated always as (total / 5) stored) partition by range (id);
create table low partition of orders for values from (0) to (5);
create table high partition of orders default;
insert into orders (total) select n / 3.0 from generate_series(1, 9) n;
create function refuse() returns trigger language plpgsql as 'begin raise division_by_zero; end';
create trigger refuse after insert on orders for each row execute function refuse();
alter database app set extra_float_digits = 0;
alter default privileges grant usage on schemas to analyst;
alter default privileges grant select on tables to analyst;
create publication everything for all tables;
"""
KEYLESS = "create table orders (id int, total int); insert into orders values (1, 1), (1, 1), (2, 2)"
UNQUALIFIED = """
create extension unaccent;
create function folded(text) returns text immutable language plpgsql as 'begin return unaccent($1); end';
create table orders (note text check (folded(note) <> '')); insert into orders values ('é');
create view newest as table orders
"""


@dataclass
class Site:
    """The cluster, the temporary instance, and the controller's shell in the working directory."""

    cluster: PrivateServer
    instance: PrivateServer
    database: str = "app"
    directory: Path = Path()  # the instance's
    undo: dict | None = None

    def create(self, schema, options=""):
        for server in (self.cluster, self.instance):
            with server.connect("postgres") as connection:
                connection.execute(f'drop database if exists "{self.database}"')
                connection.execute(f'create database "{self.database}" {options}')
            with server.connect(self.database, USER) as connection:
                connection.execute(schema)

    def sql(self, statements):
        with self.cluster.connect(self.database, USER) as connection:
            cursor = connection.execute(statements)
            return cursor.fetchall() if cursor.description else []

    def content(self):
        """The cluster's dump. The lines of each table's rows are sorted."""
        conninfo = self.cluster.conninfo(self.database)
        text = as_postgres(self.cluster.bin_dir / "pg_dump", "--create", "--encoding=UTF8", conninfo)
        text = re.sub(
            r"(?s)(?<=FROM stdin;\n).*?(?=\\\.\n\n)", lambda rows: str(sorted(rows[0].split("\n"))), text
        )
        text = re.sub(r"(?s)-- Name: SCHEMA public; Type: ACL.*?;\n\n\n--\n", "", text)  # its words vary
        public = self.sql("select nspacl::text from pg_namespace where nspname = 'public'")
        return [line for line in text.splitlines() if "restrict " not in line] + public

    def dump(self, request, _screen):
        self.directory = Path(tempfile.mkdtemp(dir=self.instance.work_dir))
        shutil.chown(self.directory, "postgres")
        paths = {"bin_dir": str(self.instance.bin_dir), "directory": str(self.directory), "config": ""}
        dumped = dump.write_files(Request(**request, **paths), self.instance, lambda: 0)
        self.undo = dumped["undo"]
        return json.loads(json.dumps(dumped))

    def read(self, name, offset):
        yield (self.directory / name).read_bytes()[offset:]

    def extract(self, *words):
        result = CliRunner().invoke(command.extract, words, obj=Mock(), catch_exceptions=False)
        assert result.exit_code == 0, result.output
        return result.output

    def printed(self, *selection):
        """Extract, and return the command that is printed."""
        output = self.extract("--to=now", f"--database={self.database}", "--output=a.dump", *selection)
        (line,) = re.findall(r": (primacy .*)", output)
        return line

    def type(self, line, ends_well=True):
        environment = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "PGHOST": str(self.cluster.work_dir)}
        environment["BIN"] = str(self.cluster.bin_dir)
        done = subprocess.run(["bash", "-c", PRIMACY + line], env=environment, capture_output=True, text=True)
        assert (done.returncode == 0) is ends_well, done.stderr
        return done.stdout + done.stderr

    def follow(self, guide, heading):
        """Run the commands of a section. Those that load must be the ones that were printed."""
        section = (GUIDES / guide).read_text().partition(f"# {heading}\n")[2].partition("\n#")[0]
        lines = re.findall(r"^ {4,}(primacy (?:extract|ssh|psql).*(?:\n {8,}(?!primacy).+)*)", section, re.M)
        assert lines, heading
        output = ""
        for line in lines:
            if line.startswith("primacy extract"):
                output = self.extract(*shlex.split(line)[2:])
            else:
                assert line.startswith("primacy psql") or f": {line}\n" in output
                self.type(line)

    def is_exact(self):
        return [self.undo[field] for field in ("is_compared", "error", "differences")] == [True, "", []]


@pytest.fixture(scope="module")
def servers():
    with private_server(newest_bin_dir()) as cluster, private_server(newest_bin_dir()) as instance:
        for server in (cluster, instance):
            with server.connect("postgres") as connection:
                connection.execute("create role analyst; create role clerk")
        yield cluster, instance


@pytest.fixture
def site(servers, tmp_path, monkeypatch):
    site = Site(*servers)
    plan = {"time_us": 0, "takes_s": 1, "doubts": [], "existing": [], "stanza": "shop", "target": {}}
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(command, "choose", lambda _: Mock(node=Mock(postgres_port=5432)))
    monkeypatch.setattr(command, "_ask", lambda *_: plan)
    monkeypatch.setattr(command, "_is_standby_cluster", lambda *_: False)
    monkeypatch.setattr(command, "launched", lambda *_: contextlib.nullcontext(site))
    return site


DROPS = {
    "policy": (TENANTS, "table members", ["--table=members"]),
    "trigger and checks": (TENANTS, "schema private", ["--schema=private"]),
    "public": (TENANTS, "schema public", ["--schema=public"]),
    "public, created again": (
        PRIVILEGES,
        "schema public cascade; create schema public --",
        ["--schema=public"],
    ),
    "default privileges": (PRIVILEGES, "table cards", ["--table=cards"]),
    "partition": (PAYMENTS, "table march", ["--table=march"]),
    "partitioned partition": (PAYMENTS, "table april", ["--table=april"]),
    "schema and table": (TENANTS, "schema private cascade; drop table members", ["-nprivate", "-tmembers"]),
    "unqualified function": (UNQUALIFIED, "table orders", ["--table=orders"]),
}


@pytest.mark.parametrize(("schema", "dropped", "selection"), DROPS.values(), ids=DROPS)
def test_the_printed_command_undoes_a_drop_with_all_that_cascade_took(site, schema, dropped, selection):
    site.create(schema)
    before = site.content()
    site.sql(f"drop {dropped} cascade")

    site.type(site.printed(*selection))

    assert site.content() == before
    assert site.is_exact(), site.undo


@pytest.mark.guard
def test_nobody_reads_more_after_the_undo_than_before(site):
    site.create(TENANTS + PRIVILEGES)
    site.sql("drop table members, cards cascade")
    site.sql("alter default privileges grant select on tables to clerk")  # after the target

    site.type(site.printed("--table=members", "--table=cards"))

    readers = (
        "select has_table_privilege(role, 'cards', 'select') from unnest('{analyst,clerk}'::name[]) role"
    )
    assert site.sql(readers) == [(False,), (False,)]
    with site.cluster.connect("app", {"role": "analyst"}) as analyst:
        assert analyst.execute("select tenant from public.notes").fetchall() == [("analyst",)]


def test_names_and_rows_of_any_encoding_stay_text(site):
    site.database = "it's = $(odd)"
    table = '"Größe\'; $$ %s :x \\"'
    schema = f"""create table {table} ("ä%" text primary key); create table b ("ä%" text references {table});
        create view "\nv" as table {table}; insert into {table} values (E'\\restrict ß'), (E'\\\\.')"""
    site.create(schema, "encoding 'LATIN1' locale 'C' template template0")
    before = site.content()
    site.sql(f"drop table {table} cascade")

    site.type(site.printed(f"--table={table}"))

    assert (site.content(), site.is_exact()) == (before, True)


@pytest.mark.parametrize(
    ("column", "partitioning"),
    [
        ("int generated always as identity unique", ""),
        ("smallint generated by default as identity", ""),
        ("bigint generated always as identity", "partition by list (name)"),
        ("serial", "partition by list (name)"),
    ],
)
def test_a_numbered_column_comes_back_and_newer_rows_get_the_next_numbers(site, column, partitioning):
    partition = "create table all_tags partition of tags default" if partitioning else ""
    site.create(f"""create table tags (name text primary key, id {column}) {partitioning}; {partition};
        insert into tags (name) values ('b'), ('a')""")
    site.sql("alter table tags drop id; insert into tags values ('c')")

    site.type(site.printed("--column=tags.id"))

    site.sql("insert into tags (name) values ('d')")
    assert site.sql("select name, id from tags order by id") == [("b", 1), ("a", 2), ("c", 3), ("d", 4)]
    assert site.is_exact(), site.undo


def test_a_child_inherits_the_not_null_of_a_column_that_comes_back(site):
    site.create("create table notes (id int, body text not null); create table old () inherits (notes)")
    before = site.content()
    site.sql("alter table notes drop body")

    site.type(site.printed("--column=notes.body"))

    assert (site.content(), site.is_exact()) == (before, True)


def test_columns_of_a_dropped_type_come_back_with_their_values_and_their_place_is_named(site):
    site.create(PEOPLE)
    site.sql("drop schema extensions cascade")
    site.sql("update people set age = 31 where id = 1; insert into people values (3, 50)")

    said = site.type(site.printed("--schema=extensions"))

    assert site.sql("select age, mail::text from people order by id") == [
        (31, "A@b"),
        (40, "c\n\\.\n"),
        (50, None),
    ]
    assert site.sql("select party, mail::text from guests order by 1, 2") == [(1, "x"), (1, "y"), (2, None)]
    assert "public.people.mail is NULL in newer rows" in said
    assert site.undo["differences"] == ["table public.people has its columns or clauses in another order"]
    assert site.undo["notes"]["keyless"] == ["public.all_guests"]


def test_a_dropped_column_comes_back_with_its_views_indexes_and_keys(site):
    site.create(f"{PAYMENTS} create view payers_seen as select payer from payments")
    before = site.content()
    site.sql("alter table payments drop payer cascade")

    site.type(site.printed("--column=payments.payer"))

    assert (site.content(), site.is_exact()) == (before, True)


def test_what_does_not_come_back_is_printed(site):
    site.create("""create schema moods; create type moods.mood as enum ('fine');
        create type pair as (n int, mood moods.mood); create table pairs (pair pair)""")

    output = site.extract("--to=now", "--database=app", "--schema=moods")

    assert "\n  type public.pair lacks `mood moods.mood`\n" in output


def test_rows_that_do_not_come_back_are_named(site):
    site.create("""create function chance() returns float8 immutable language plpgsql
        as 'begin return random(); end';
        create table draws (n int, luck float8 generated always as (chance()) stored);
        insert into draws values (1)""")

    site.printed("--table=draws")

    assert site.undo["differences"] == ["table public.draws has other values"]


def test_a_publication_of_all_tables_causes_a_warning(site):
    site.create(
        f"{KEYLESS}; create publication whole for all tables; create publication one for table orders"
    )

    assert re.search("subscribers.*: whole\n", site.extract("--to=now", "--database=app", "--table=orders"))


@pytest.mark.guard
def test_a_table_that_a_publication_excluded_comes_back_unpublished(site):
    if major_version(site.cluster.bin_dir) < 19:
        pytest.skip("EXCEPT needs PostgreSQL 19")
    site.create("""
        create table "o'Cards" (id int); create table pins (id int); create table open (id int);
        create publication feed for all tables except (table "o'Cards", table pins), all sequences""")
    site.sql("""drop table "o'Cards"; create table later (id int)""")
    site.sql("alter publication feed set all tables except (table pins, table later), all sequences")

    site.type(site.printed("""--table="o'Cards\""""))

    assert site.sql("select tablename from pg_publication_tables") == [("open",)]
    assert site.sql("select puballsequences from pg_publication") == [(True,)]
    assert site.is_exact(), site.undo["differences"]


def test_without_a_rehearsal_the_script_is_the_same_and_nothing_is_promised(site):
    site.create(TENANTS)
    before = site.content()
    site.sql("drop table members cascade")

    site.type(site.printed("--table=members", "--no-rehearsal"))

    assert (site.content(), site.undo["is_compared"]) == (before, False)


@pytest.mark.parametrize(
    ("heading", "dropped"), [("Undo a drop", "table orders"), ("A database", "database app")]
)
def test_the_guide_undoes_a_drop(site, heading, dropped):
    site.create(f"{ORDERS} select lo_from_bytea(7, 'scan')")
    before = site.content()
    site.type(f"primacy psql {'postgres' if 'database' in dropped else 'app'} -c 'drop {dropped}'")

    site.follow("extract.md", heading)

    assert (site.content(), site.is_exact()) == (before, True)


@pytest.mark.parametrize(
    ("schema", "accident", "heading"),
    [
        (ORDERS, "update orders set total = 0 where id > 2", "After UPDATE"),
        (ORDERS, "delete from orders where id > 2", "After DELETE or TRUNCATE"),
        (ORDERS, "truncate orders restart identity", "After DELETE or TRUNCATE"),
        (KEYLESS, "update orders set total = 0", "Without a key"),
    ],
    ids=["update", "delete", "truncate", "keyless"],
)
def test_the_guide_repairs_a_table_that_still_exists(site, schema, accident, heading):
    site.create(schema)
    before = site.content()
    site.sql(accident)

    site.follow("extract.md", "Repair the rows of a table")
    exposed = """select has_schema_privilege('analyst', 'recovered', 'usage'),
        exists (select from pg_publication_tables where schemaname = 'recovered')"""
    assert site.sql(exposed) == [(False, False)]
    site.follow("extract.md", heading)
    site.follow("extract.md", "Remove the copies")

    assert (site.content(), site.is_exact()) == (before, True)


@pytest.mark.parametrize(
    "schema", [f"{PAYMENTS} alter table march rename to orders", UNQUALIFIED], ids=["partition", "function"]
)
def test_the_corruption_guide_replaces_a_table(site, schema):
    site.create(schema)
    before = site.content()
    (file,) = site.sql("select pg_relation_filenode('orders')")

    site.follow("corruption.md", "Replace a table")

    assert (site.content(), site.is_exact()) == (before, True)
    assert site.sql("select pg_relation_filenode('orders')") != [file]


@pytest.mark.guard
@pytest.mark.parametrize("since", ["create view newer as table orders", "alter table orders add newer int"])
def test_a_replacement_drops_nothing_that_is_newer_than_the_target(site, since):
    site.create(KEYLESS)
    site.sql(since)
    before = site.content()

    site.type(site.printed("--table=orders", "--replace"), ends_well=False)

    assert site.content() == before


@pytest.mark.guard
def test_a_replacement_that_cannot_be_loaded_is_reported_and_drops_nothing(site):
    site.create(f"""{KEYLESS}; create function fits(int) returns bool language sql as 'select true';
        alter table orders add check (fits(id));
        create or replace function fits(int) returns bool language sql as 'select false'""")
    before = site.content()

    site.type(site.printed("--table=orders", "--replace"), ends_well=False)

    assert (site.content(), site.undo["is_compared"]) == (before, False)
    assert "orders_id_check" in site.undo["error"]


@pytest.mark.guard
def test_a_replacement_whose_input_breaks_off_drops_nothing(site):
    site.create(KEYLESS)
    before = site.content()
    line = site.printed("--table=orders", "--replace")
    script = Path("a.undo.sql.gz")
    text = gzip.decompress(script.read_bytes())
    script.write_bytes(gzip.compress(text[: text.index(b"2\t2\n")])[:-4])

    site.type(line, ends_well=False)

    assert site.content() == before
