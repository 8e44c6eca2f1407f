"""Copies and compares the definitions of a database's objects, with the target's pg_dump."""

from __future__ import annotations

import hashlib
import os
import re
import subprocess
import tempfile
from collections.abc import Callable, Iterator

from psycopg.conninfo import conninfo_to_dict, make_conninfo

from failover_agent.migration import catalog
from failover_agent.migration.errors import MigrationFailed
from failover_agent.migration.server import Server, name
from failover_agent.migration.state import Database, Difference
from failover_agent.migration.work import Work

_ENTRY = re.compile(rb"^--\n-- Name: (.*); Type: (.*); Schema: (.*); Owner: .*\n--\n", re.MULTILINE)
_OF_DATABASE = re.compile(rb"\d+; \d+ \d+ (DATABASE|[A-Z ]+ - DATABASE) ")
_ALL_BEFORE_17 = b"GRANT SELECT,INSERT,REFERENCES,DELETE,TRIGGER,TRUNCATE,UPDATE ON"  # without MAINTAIN
# A newer version of an extension may lack a function on which the source has grants.
_GONE_FUNCTION = re.compile(rb"ERROR:  function .* does not exist.*\n.*STATEMENT:  (GRANT|REVOKE) ")
_EMPTY_PATH = b"SELECT pg_catalog.set_config('search_path', '', false);"
_NOISE = re.compile(rb"^(--.*|SET default_\w+ = .*|\\unrestrict \w+|)\n", re.MULTILINE)
_NAME = rb'(?:"[^"]*")+'
# Quoted text and comments match too, so that a statement inside them does not. pg_dump quotes every
# identifier here, and doubles a quotation mark instead of escaping it.
_COLUMN_OPTIONS = re.compile(
    rb"^(?P<set>ALTER (?:FOREIGN )?TABLE ONLY %b\.%b ALTER COLUMN %b SET )" % (_NAME, _NAME, _NAME)
    + rb"\((?P<options>[^\n]*)\);\n"
    + rb"""|"[^"]*"|'[^']*'|--[^\n]*|(?P<tag>\$\w*\$).*?(?P=tag)""",
    re.MULTILINE | re.DOTALL,
)


def copy(work: Work, database: Database, close: Callable[[], None]) -> None:
    """Replace the target's database by an empty one with the source's schema, locale and settings.

    `close` is called before any table exists: clients that already try the cluster would write to it.
    """
    archive = _dump(work, work.source, database.name)
    work.target.close()
    if database.name == "postgres":  # the agent needs it, so it is emptied instead
        how = ["--clean", "--if-exists"]
        query = "SELECT pg_get_userbyid(datdba) FROM pg_database WHERE datname = 'postgres'"
        owner = name(work.source.session().value(query))
        work.target.session().run(f"ALTER DATABASE postgres OWNER TO {owner}")
    else:
        how = []
        work.target.session().run(f"DROP DATABASE IF EXISTS {name(database.name)} WITH (FORCE)")
        entries = _run(work, "pg_restore", ["--create", "--list"], stdin=archive).stdout.splitlines(True)
        with tempfile.NamedTemporaryFile() as listed:
            listed.writelines(filter(_OF_DATABASE.match, entries))
            listed.flush()
            words = ["--no-tablespaces", "--create", f"--use-list={listed.name}"]
            _run(work, "pg_restore", words, work.target, "postgres", archive)
    close()
    script = _script(work, archive, *how)
    search_path = catalog.operator_path(work.source.session(database.name))
    _restore(work, database.name, script.replace(_EMPTY_PATH, search_path.encode(), 1))
    there = _definitions(work, archive)
    here = _definitions(work, _dump(work, work.target, database.name))
    database.equivalent = dict(_unequal(there, here))


def _restore(work: Work, database: str, script: bytes) -> None:
    words = ["--no-psqlrc", "--quiet", "--echo-errors", "--set=VERBOSITY=terse", "--file=-"]
    said = _GONE_FUNCTION.sub(b"", _run(work, "psql", words, work.target, database, script).stderr)
    if error := re.search(rb"(?:ERROR|error): .*", said, re.DOTALL):
        raise _failed(error[0])


def _failed(said: bytes) -> MigrationFailed:
    hint = "Change or drop the object on the source, or install what it needs on the target."
    return MigrationFailed("SchemaFailed", " ".join(said.decode(errors="replace").split())[:2000], hint)


def differences(work: Work, database: Database, accept: bool = False) -> Iterator[Difference]:
    """Yield the objects that were created, changed or dropped on only one side since the copy.

    Two versions may print the same definition differently. With `accept`, the operator accepts those.
    """
    there, here = (
        _definitions(work, _dump(work, side, database.name)) for side in (work.source, work.target)
    )
    for key, digests in _unequal(there, here):
        if accept and key in there and key in here:
            database.equivalent[key] = digests
        if database.equivalent.get(key) != digests:
            missing = "source" if key not in there else "target" if key not in here else ""
            value = f"is missing on the {missing}" if missing else "is defined differently on the two sides"
            yield Difference(database.name, key, value, "database")


def _unequal(there: dict[str, str], here: dict[str, str]) -> Iterator[tuple[str, str]]:
    for key in sorted(there.keys() | here.keys()):
        if there.get(key) != here.get(key):
            yield key, f"{there.get(key)} {here.get(key)}"


def _dump(work: Work, server: Server, database: str) -> bytes:
    words = ["--format=custom", "--schema-only", "--no-subscriptions", "--quote-all-identifiers"]
    words += [f"--exclude-schema={schema}" for schema in catalog.OWN_SCHEMAS]
    return _run(work, "pg_dump", words, server, database).stdout


def _script(work: Work, archive: bytes, *how: str) -> bytes:
    done = _run(work, "pg_restore", ["--no-tablespaces", "--file=-", *how], stdin=archive)
    return without_internal_options(done.stdout)


def without_internal_options(script: bytes) -> bytes:
    """Remove the column options whose names begin with pg_, which PostgreSQL reserves for itself.

    Since 15.20 and the minor releases of that date, every new column has pg_attver, a version that is valid
    only on its server. A pg_dump of that date omits it. An older one prints it, and its server rejects it.
    """

    def cleaned(found: re.Match[bytes]) -> bytes:
        if not found["set"]:
            return found[0]
        own = [option for option in found["options"].split(b", ") if not option.startswith(b"pg_")]
        return b"%b(%b);\n" % (found["set"], b", ".join(own)) if own else b""

    return _COLUMN_OPTIONS.sub(cleaned, script) if re.search(rb" SET \(.*pg_", script) else script


def _definitions(work: Work, archive: bytes) -> dict[str, str]:
    """Return a digest of each object's statements."""
    parts = _ENTRY.split(_script(work, archive))[1:]
    found: dict[str, bytes] = {}
    for object_name, kind, schema, body in zip(*[iter(parts)] * 4, strict=True):
        if not object_name.startswith(b"primacy_migration"):  # our publication and event triggers
            qualified = object_name if schema == b"-" else schema + b"." + object_name
            key = (kind.lower() + b" " + qualified).decode(errors="replace")
            found[key] = found.get(key, b"") + _NOISE.sub(b"", body).replace(_ALL_BEFORE_17, b"GRANT ALL ON")
    return {key: hashlib.sha256(body).hexdigest()[:16] for key, body in found.items()}


def _run(
    work: Work,
    program: str,
    words: list[str],
    server: Server | None = None,
    database: str = "",
    stdin: bytes = b"",
) -> subprocess.CompletedProcess[bytes]:
    environment = dict(os.environ, LC_ALL="C")
    if server is not None:
        address = conninfo_to_dict(server.conninfo(database))
        environment["PGPASSWORD"] = str(address.pop("password", ""))  # any user can read a command line
        if program == "psql":  # `_restore` reads the server's messages
            address["options"] = f"{address['options']} -c lc_messages=C"
        words = [*words, "--no-password", f"--dbname={make_conninfo('', **address)}"]
    done = subprocess.run(
        [work.node.bin_dir / program, *words], input=stdin, capture_output=True, env=environment
    )
    if done.returncode:
        raise _failed(done.stderr)
    return done
