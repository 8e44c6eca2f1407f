"""Tries on the scratch server every setting that the cluster has, wherever it was made."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

import psycopg
from psycopg import sql

from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.adapters.postgres.upgrade.tools import staged
from primacy.node import databases
from primacy.node.upgrade.catalogs import quoted
from primacy.node.upgrade.findings import Finding, refusal, warning
from primacy.node.upgrade.libraries import install_hint, library_names, load_error
from primacy.node.upgrade.scratch import DidNotStart, Scratch, complaints
from primacy_base.common import postgres_conf, postgres_versions

_OF_ROLES_AND_DATABASES = """
SELECT rolname, datname, unnest(setconfig) FROM pg_db_role_setting
  LEFT JOIN pg_roles r ON r.oid = setrole LEFT JOIN pg_database d ON d.oid = setdatabase
 WHERE datname IS DISTINCT FROM 'template0' ORDER BY 1, 2
"""
# The libraries that a session loads, and where it looks for them.
_SESSION_LIBRARIES = {"session_preload_libraries": "", "local_preload_libraries": "$libdir/plugins/"}


class Files:
    """Copies of the configuration files, from which each rejected setting is removed to find the next."""

    def __init__(self, old: PostgresPlan, scratch: Scratch) -> None:
        self._scratch = scratch
        self._conf = scratch.root / old.config_file.name
        self._auto = scratch.plan.data_dir / postgres_conf.AUTO_CONF
        self._version = scratch.plan.version
        self.usable: dict[str, object] = {}  # starts a server with as much of the configuration as works
        self.session_libraries: dict[str, str] = {}

        directory = old.config_file.parent
        for path in (*directory.glob("*.conf"), old.config_file):
            text = "" if path == old.agent_config_file else _read(staged(old, path))
            scratch.write(scratch.root / path.name, text.replace(f"{directory}/", f"{scratch.root}/"))
        scratch.write(self._auto, _read(old.data_dir / postgres_conf.AUTO_CONF))

    def check(self) -> Iterator[Finding]:
        try:
            yield from self._rejected()
            preloaded, errors = self._show("shared_preload_libraries")
            if not errors:
                self.session_libraries = {name: self._show(name)[0] for name in _SESSION_LIBRARIES}
                yield from self._start(library_names(preloaded))
        finally:
            self._scratch.write(self._auto, "")

    def _show(self, name: str) -> tuple[str, list[str]]:
        options = self._scratch.options({"config_file": self._conf})
        done = self._scratch.run("postgres", "-C", name, "-D", self._scratch.plan.data_dir, *options)
        if done.ok:
            return done.out.strip(), []
        return done.out.strip(), complaints(done.err, "LOG|FATAL") or [done.error_line()]

    def _unusable(self, message: str) -> Finding:
        hint = "Correct postgresql_settings or postgresql_hba_entries, and run the upgrade again."
        return refusal("settings", f"the configuration for PostgreSQL {self._version}", message, hint)

    def _rejected(self) -> Iterator[Finding]:
        """PostgreSQL looks at values only when it knows every name, so this takes several rounds."""
        while errors := self._show("port")[1]:
            removed = [finding for error in errors for finding in self._remove(error)]
            if not removed:
                yield self._unusable("; ".join(errors))
                return
            yield from removed

    def _remove(self, error: str) -> Iterator[Finding]:
        named = re.search(r'parameter "([^"]+)"', error)
        if not named:
            return

        name = named[1].lower()
        why = re.sub(r' in file ".*" line \d+', "", error)
        for path, hint in (  # the file whose value counts comes first
            (self._auto, f"Run ALTER SYSTEM RESET {named[1]} on {self._scratch.plan.node}."),
            (self._conf, "Change or remove it in postgresql_settings, and run the upgrade again."),
        ):
            text = _read(path)
            written = [one.line for one in postgres_conf.assignments(text) if one.name.lower() == name]
            if written:
                others = ("" if line in written else line for line in text.split("\n"))
                self._scratch.write(path, "\n".join(others))
                value = f"PostgreSQL {self._version} rejects `{written[-1].strip()}`: {why}"
                yield refusal("settings", f"{named[1]} in {path.name}", value, hint)
                return

    def _start(self, preloaded: list[str]) -> Iterator[Finding]:
        """Start the server, each time without the library that has prevented it."""
        while True:
            libraries = ",".join(quoted(name) for name in preloaded)
            tried: dict[str, object] = {"config_file": self._conf, "shared_preload_libraries": libraries}
            try:
                with self._scratch.running(tried):
                    self.usable = tried
                    break
            except DidNotStart as error:
                message = str(error.args[0]).replace(f"{self._scratch.root}/", "")

            name = next((one for one in preloaded if _is_named(one, message)), None)
            if name is None:
                yield self._unusable(message)
                return
            preloaded.remove(name)
            hint = install_hint(self._scratch.plan, "remove it from shared_preload_libraries")
            yield refusal("libraries", f"{name} in shared_preload_libraries", message, hint)

        for message in complaints(self._scratch.log.read_text(errors="replace"), "WARNING"):
            object = f"the configuration for PostgreSQL {self._version}"
            yield warning("settings", object, message, "Correct postgresql_settings.")


def _is_named(library: str, message: str) -> bool:
    return bool(re.search(rf'["/]{re.escape(library)}(\.so)?"', message))


def _read(path: Path) -> str:
    return path.read_text(errors="surrogateescape") if path.exists() else ""


def of_sessions(old: PostgresPlan, new: PostgresPlan, files: Files) -> Iterator[Finding]:
    """Try what ALTER ROLE and ALTER DATABASE have set, and the libraries that sessions load."""
    for name, value in files.session_libraries.items():
        if error := _library_errors(new, name, value):
            hint = install_hint(new, f"remove it from {name}")
            yield refusal("libraries", f"{value} in {name}", error, hint)

    with databases.connect(new) as connection:
        for role, database, entry in databases.rows(old, _OF_ROLES_AND_DATABASES):
            name, _, value = entry.partition("=")
            if error := _library_errors(new, name, value) or _set_error(connection, name, value):
                owner = _owner(role, database)
                yield refusal(
                    "settings",
                    f"{name} of {owner}",
                    f"PostgreSQL {new.version} rejects `{entry}`: {error}",
                    f"Run ALTER {owner} RESET {name}, and remove it from the inventory if it is there.",
                    subject=name,
                )


def lock_capacity(old: PostgresPlan, new: PostgresPlan) -> Iterator[Finding]:
    name = "max_locks_per_transaction"
    had, has = (int(databases.setting(plan, name)) for plan in (old, new))
    needed = postgres_versions.same_lock_capacity(had, old.version, new.version)
    if needed > max(had, has):
        value = f"{has}; PostgreSQL {new.version} needs {needed} for as many locks as {had} allows now"
        hint = f"If clients lock many tables, set it to {needed} in postgresql_settings."
        yield warning("locks", name, value, hint)


def _library_errors(new: PostgresPlan, name: str, value: str) -> str:
    if name not in _SESSION_LIBRARIES:
        return ""
    paths = (one if "/" in one else _SESSION_LIBRARIES[name] + one for one in library_names(value))
    return "; ".join(filter(None, (load_error(new, path) for path in paths)))


def _set_error(connection: databases.Connection, name: str, value: str) -> str:
    if name in ("role", "session_authorization"):  # they name roles, which are not there yet
        return ""
    statement = sql.SQL("ALTER ROLE CURRENT_USER SET {} = {}").format(sql.Identifier(name), value)
    try:
        with connection.transaction(force_rollback=True):
            connection.execute(statement)
    except psycopg.Error as error:
        return databases.reason(error)
    return ""


def _owner(role: str | None, database: str | None) -> str:
    if role is None:
        return f"DATABASE {quoted(database)}" if database else "ROLE ALL"
    return f"ROLE {quoted(role)}" + (f" IN DATABASE {quoted(database)}" if database else "")
