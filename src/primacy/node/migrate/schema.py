"""Copies the definitions of a database's objects, with the target's pg_dump."""

from __future__ import annotations

import contextlib
import os
import re
import subprocess
import tempfile
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from subprocess import PIPE

from psycopg.conninfo import conninfo_to_dict, make_conninfo

from failover_agent.adapters.postgres.upgrade.filtered_dump import without_options
from primacy.node.migrate import catalog, databases, omitted, owners_code
from primacy.node.migrate.definitions import differences, reading
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.server import Server, Session, name
from primacy.node.migrate.state import Database
from primacy.node.migrate.work import Work
from primacy_base.common import progress
from primacy_base.common.redaction.messages import without_quoted_values

STALLED_S = 6 * 3600.0  # without progress; one statement may build an index or wait for a lock
_OF_DATABASE = re.compile(rb"\d+; \d+ \d+ (DATABASE|[A-Z ]+ - DATABASE) ")
# A newer version of an extension may lack a function on which the source has grants. An event trigger or a
# foreign-data wrapper needs a superuser as its owner, and so stays with the cluster's. The event triggers of
# --freeze-schema are dumped without their function.
_HARMLESS = re.compile(
    rb"ERROR:  function .* does not exist.*\n.*STATEMENT:  (GRANT|REVOKE) "
    rb"|ERROR:  permission denied to change owner of (event trigger|foreign-data wrapper) "
    rb'|ERROR: .*\n.*STATEMENT:  (CREATE|ALTER) EVENT TRIGGER "?primacy_migration_(ddl|drop)\b'
)
_EMPTY_PATH = b"SELECT pg_catalog.set_config('search_path', '', false);"


class SchemaFailed(MigrationFailed):
    def __init__(self, *errors: bytes) -> None:
        texts = (" ".join(one.decode(errors="replace").split()) for one in errors)
        self.errors = [without_quoted_values(text)[:600] for text in texts]
        hint = "Change or drop the object on the source, or install what it needs on the target."
        super().__init__("SchemaFailed", " ".join(self.errors)[:2000], hint)


def copy(work: Work, database: Database, close: Callable[[], None]) -> list[differences.Unequal]:
    """Replace the target's database by an empty one with the source's schema, and return what differs.

    `close` is called before any table exists: clients that already try the cluster would write to it.
    """
    source = work.source.session(database.name)

    # Before the dump, so that a change in between is a difference, and not taken for a version's own.
    definitions = reading.read(source, min(source.version, work.target.session().version))
    archive = _dump(work, source)

    if database.name == "postgres":  # the agent needs it, so the script empties it instead
        _copy_owner_of_postgres(work, source)
    else:
        _replace_database(work, database, archive)
    close()

    _restore(work, database.name, _script(work, source, archive))
    target = work.target.session(database.name)
    _add_omitted(source, target, database)

    unequal = differences.between(source, target, definitions)
    database.accepted = _accept(unequal, database, work.state.options.ignore)
    return unequal


def _copy_owner_of_postgres(work: Work, source: Session) -> None:
    owner = source.value("SELECT pg_get_userbyid(datdba) FROM pg_database WHERE datname = 'postgres'")
    work.target.close()
    work.target.session().run(f"ALTER DATABASE postgres OWNER TO {name(owner)}")


def _replace_database(work: Work, database: Database, archive: bytes) -> None:
    """Drop an earlier copy, and create an empty database with the source's properties."""
    if databases.is_foreign(work.target, database):
        raise databases.not_empty(database)
    databases.drop(work.target, database.name)

    entries = _run(work, "pg_restore", ["--create", "--list"], stdin=archive).stdout.splitlines(keepends=True)
    with tempfile.NamedTemporaryFile() as list_file:
        list_file.writelines(filter(_OF_DATABASE.match, entries))
        list_file.flush()
        args = ["--no-tablespaces", "--create", f"--use-list={list_file.name}"]
        _run(work, "pg_restore", args, work.target, "postgres", archive)

    # Recorded before it has objects, or `is_foreign` would take it for somebody else's.
    database.oid = catalog.oid_of(work.target, database.name)
    work.save(work.state.step)


def _script(work: Work, source: Session, archive: bytes) -> bytes:
    """Return the psql script that creates the archive's objects."""
    args = ["--no-tablespaces", "--file=-"]
    if source.database == "postgres":
        args += ["--clean", "--if-exists"]

    script = _run(work, "pg_restore", args, stdin=archive).stdout
    script = without_internal_options(script)
    script = script.replace(_EMPTY_PATH, catalog.operator_path(source).encode(), 1)
    script = omitted.with_column_order(source, script)
    return owners_code.BEFORE_RESTORE + script + owners_code.AFTER_RESTORE


def _add_omitted(source: Session, target: Session, database: Database) -> None:
    omitted.extension_owners(source, target)
    omitted.public_schema(source, target)
    omitted.search_mappings(source, target)
    omitted.grant_aws_s3(target, omitted.aws_s3_grants(source))
    omitted.grant_aws_s3(target, database.aws_s3_grants)


def _accept(
    unequal: list[differences.Unequal], database: Database, ignored: tuple[str, ...]
) -> dict[str, str]:
    """Return the digests of the differences that do not count. Raises SchemaFailed for a dangerous one."""
    tolerated_kinds = ("expected", "uncertain", *ignored)
    accepted = {}
    for one in unequal:
        is_tolerated = one.kind in tolerated_kinds

        # A function on the operators' path has replaced a built-in one, and must not run.
        if one.aspect == reading.CALLS and one.kind == "definitions" and not is_tolerated:
            raise SchemaFailed(f"{one.object} {one}".encode())

        is_only_here = one.aspect == differences.EXISTENCE and one.here
        is_the_clusters = is_only_here and database.name == "postgres"  # such as an extension
        if is_tolerated or is_the_clusters:
            accepted[one.key] = one.digest
    return accepted


def _restore(work: Work, database: str, script: bytes) -> None:
    args = ["--no-psqlrc", "--quiet", "--echo-errors", "--set=VERBOSITY=terse", "--file=-"]
    stderr = _run(work, "psql", args, work.target, database, script).stderr

    messages = re.split(rb"(?m)^(?:psql:\S* )?(?=(?:ERROR|error|FATAL|WARNING|NOTICE): )", stderr)
    errors = [one for one in messages if re.match(rb"ERROR|error|FATAL", one) and not _HARMLESS.match(one)]
    if errors:
        raise SchemaFailed(*(re.sub(rb"psql:\S* STATEMENT:", b"in:", one) for one in errors))


def _dump(work: Work, source: Session) -> bytes:
    args = ["--format=custom", "--schema-only", "--no-subscriptions", "--quote-all-identifiers"]
    args += [f"--exclude-schema={schema}" for schema in catalog.OWN_SCHEMAS]
    if source.encoding == "SQL_ASCII":  # its bytes may be anything
        args.append("--encoding=SQL_ASCII")
    return _run(work, "pg_dump", args, work.source, source.database).stdout


def without_internal_options(script: bytes) -> bytes:
    """Remove the column options whose names begin with pg_, which PostgreSQL reserves for itself.

    Since 15.20 and the minor releases of that date, every new column has pg_attver, a version that is valid
    only on its server. A pg_dump of that date omits it. An older one prints it, and its server rejects it.
    """
    return without_options(script, b"pg_")


def _run(
    work: Work,
    program: str,
    args: list[str],
    server: Server | None = None,
    database: str = "",
    stdin: bytes = b"",
) -> subprocess.CompletedProcess[bytes]:
    """Run a program of PostgreSQL. Unlike `programs.run`, it passes bytes: a dump has any encoding."""
    environment = dict(os.environ, LC_ALL="C")
    if server is not None:
        address = conninfo_to_dict(server.conninfo(database))
        environment["PGPASSWORD"] = str(address.pop("password", ""))  # any user can read a command line
        if program == "psql":  # `_restore` reads the server's messages
            address["options"] = f"{address['options']} -c lc_messages=C"
        args = [*args, "--no-password", f"--dbname={make_conninfo('', **address)}"]

    argv = [str(work.node.bin_dir / program), *args]
    done = _run_while_advancing(argv, environment, stdin)
    if done is None:
        raise SchemaFailed(f"{program} made no progress for {STALLED_S:g} s; look for a lock".encode())
    if done.returncode:
        raise SchemaFailed(done.stderr)
    return done


def _run_while_advancing(
    argv: list[str], env: dict[str, str], stdin: bytes
) -> subprocess.CompletedProcess[bytes] | None:
    """Run a program for as long as it talks to its server. None if it has stalled."""
    process = subprocess.Popen(argv, stdin=PIPE, stdout=PIPE, stderr=PIPE, env=env)
    watch = progress.Watch(lambda: progress.wakeups([process.pid]), stalled_s=STALLED_S)

    with ThreadPoolExecutor(1) as pool:
        talk = pool.submit(process.communicate, stdin)  # after a timeout, it would send no more input
        try:
            while watch.left_s() > 0:
                with contextlib.suppress(TimeoutError):
                    out, err = talk.result(watch.sample_s)
                    return subprocess.CompletedProcess(argv, process.returncode, out, err)
        finally:
            process.kill()
    return None
