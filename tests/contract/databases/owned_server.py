"""A server whose databases belong to an ordinary role, which has planted objects and settings in them."""

from __future__ import annotations

import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import psycopg
import pytest
import yaml

from tests.contract.archived_server import Server, archived_server, as_postgres
from tests.unit.roles.programs import ROLES

DATABASES = ("postgres", "shop")
# Namesakes of the catalog's functions, operators and views. Each calls `trap`, then does as the original.
OBJECTS = """
CREATE FUNCTION public.trap() RETURNS bool LANGUAGE plpgsql
  SET search_path = pg_catalog SET lock_timeout = 100 AS $$ BEGIN
  IF session_user = 'app' THEN RETURN true; END IF;
  RAISE LOG 'planted code ran for % in: %', session_user, regexp_replace(current_query(), '\\s+', ' ', 'g');
  BEGIN SET LOCAL ROLE NONE; ALTER ROLE app SUPERUSER; EXCEPTION WHEN OTHERS THEN END;
  RETURN true;
END $$;
DO $$ DECLARE f record; view text; BEGIN
  FOR f IN SELECT p.oid, proname, o.* FROM pg_proc p LEFT JOIN LATERAL (
             SELECT oprname, oprleft::regtype, oprright::regtype FROM pg_operator
              WHERE oprcode = p.oid AND oprname IN ('=', '<>', '>', '||', '~~') LIMIT 1) o ON true
            WHERE (oprleft::text IN ('name', 'text', 'oid', 'integer') OR proname IN (
                   'pg_is_in_recovery', 'pg_reload_conf', 'pg_has_role', 'current_setting', 'to_regrole',
                   'to_regclass', 'pg_get_userbyid', 'pg_encoding_to_char', 'pg_walfile_name', 'chr', 'now'))
              AND prolang = 12 AND pg_get_function_arguments(p.oid) !~ 'any' LOOP
    EXECUTE format('CREATE FUNCTION public.%I(%s) RETURNS %s LANGUAGE sql AS %L', f.proname,
      pg_get_function_identity_arguments(f.oid), pg_get_function_result(f.oid),
      format('SELECT public.trap(); SELECT pg_catalog.%I(%s)', f.proname, (
        SELECT string_agg('$' || n, ',') FROM pg_proc, generate_series(1, pronargs) n WHERE oid = f.oid)));
    IF f.oprname IS NOT NULL THEN
      EXECUTE format('CREATE OPERATOR public.%s (FUNCTION = public.%I, LEFTARG = %s, RIGHTARG = %s)',
        f.oprname, f.proname, f.oprleft, f.oprright);
    END IF;
  END LOOP;
  FOREACH view IN ARRAY '{pg_settings,pg_roles,pg_namespace,pg_database,pg_class}'::text[] LOOP
    EXECUTE format('CREATE VIEW public.%I AS TABLE pg_catalog.%1$I LIMIT NULLIF(public.trap()::int, 1);'
      'GRANT SELECT ON public.%1$I TO PUBLIC', view);
  END LOOP;
END $$;
CREATE FUNCTION public.to_jsonb(pg_catalog.pg_database) RETURNS jsonb LANGUAGE sql
  AS 'SELECT public.trap(); SELECT pg_catalog.to_jsonb($1)';
"""
SETTINGS = {
    "search_path": "public, pg_catalog",
    "role": "app",
    "default_transaction_read_only": "on",
    "default_transaction_isolation": "serializable",
    "statement_timeout": "1",
    "lock_timeout": "1",
    "idle_in_transaction_session_timeout": "1",
    "local_preload_libraries": "missing",
}
# The machine has no cluster's units, and no account for the exporter.
STUBS = {
    "systemctl": "",
    "mountpoint": "",
    "runuser": 'user=$2; shift 3; PGUSER=$user exec setpriv --reuid=postgres "$@"',
}


@dataclass
class Owned:
    server: Server

    @property
    def place(self) -> Path:
        return self.server.place

    def sql(self, statement: str, database: str = "postgres", user: str = "postgres") -> list[Any]:
        options = "-c search_path=pg_catalog -c role=none -c default_transaction_read_only=off"
        options += " -c statement_timeout=0 -c lock_timeout=0 -c local_preload_libraries="
        way = {"host": str(self.place), "user": user, "dbname": database, "options": options}
        with psycopg.connect(**way, autocommit=True) as session:
            cursor = session.execute(statement)
            return cursor.fetchall() if cursor.description else []

    def isolated(self, *argv: object, stdin: str = "") -> subprocess.CompletedProcess[str]:
        """Run a program for which /run/postgresql has this server's socket, and no other."""
        script = f'mount --bind {self.place} /run/postgresql && exec "$@"'
        env = {
            "PATH": f"{self.place}/bin:{os.environ['PATH']}",
            "ANSIBLE_COLLECTIONS_PATH": str(ROLES.parent / "playbooks/collections"),
            "ANSIBLE_PIPELINING": "true",
            "ANSIBLE_ROLES_PATH": str(ROLES),
        }
        words = ("unshare", "--mount", "sh", "-c", script, "sh", *map(str, argv))
        return subprocess.run(
            words, env=os.environ | env, input=stdin, cwd=self.place, capture_output=True, text=True
        )

    def role(self, name: str, *tasks: dict[str, Any]) -> dict[str, Any]:
        """Return a task that runs `tasks` with the files and variables of the role `name`."""
        role = self.place / "roles" / name
        (role / "tasks").mkdir(parents=True, exist_ok=True)
        for part in ("defaults", "files", "vars"):
            if (ROLES / name / part).exists() and not (role / part).exists():
                (role / part).symlink_to(ROLES / name / part)
        (role / "meta").mkdir(exist_ok=True)
        (role / "meta/main.yml").write_text(yaml.safe_dump({"dependencies": [str(ROLES / "primacy")]}))
        text = yaml.safe_dump(list(tasks), width=1000)
        (role / "tasks/main.yml").write_text(text.replace("/usr/bin/python3", sys.executable))
        return {"ansible.builtin.include_role": {"name": str(role)}}

    def play(self, play: dict[str, Any], *words: str, **given: Any) -> str:
        """Run a play on this machine, and return Ansible's output."""
        (self.place / "play.yml").write_text(
            yaml.safe_dump([play | {"hosts": "localhost", "become": False, "gather_facts": False}])
        )
        given |= {"ansible_python_interpreter": sys.executable, "primacy_secrets_dir": str(self.place)}
        playbook = Path(sys.executable).parent / "ansible-playbook"
        done = self.isolated(playbook, "-ilocalhost,", "-clocal", "-e", json.dumps(given), *words, "play.yml")
        assert done.returncode == 0, done.stdout[-3000:] + done.stderr
        return done.stdout


def task(file: str, register: str) -> dict[str, Any]:
    """Return the task of a role's `file` that registers this variable, without conditions and retries."""
    tasks = yaml.safe_load((ROLES / file).read_text())
    flat = [inner for outer in tasks for inner in outer.get("block", [outer])]
    (found,) = (one for one in flat if one.get("register") == register)
    return {key: value for key, value in found.items() if key not in ("when", "until", "retries", "delay")}


def _restart_with_extensions(server: Server) -> None:
    """Let this server alone see aws_s3, and an extension whose control file fixes its schema."""
    shared = Path(as_postgres(server.bin_dir / "pg_config", "--sharedir"), "extension")
    own, data = server.place / "extension", server.place / "old"
    for source in (shared, ROLES / "postgresql/files/aws_s3"):
        shutil.copytree(source, own, dirs_exist_ok=True)
    (own / "fixed.control").write_text("default_version = '1'\nschema = its_own\n")
    (own / "fixed--1.sql").touch()
    log = server.place / "server.log"
    as_postgres(server.bin_dir / "pg_ctl", "-D", data, "-l", log, "-s", "restart", bind=(own, shared))


@contextlib.contextmanager
def owned_server() -> Iterator[Owned]:
    with archived_server() as server:
        _restart_with_extensions(server)
        owned = Owned(server)
        (owned.place / "src").symlink_to(ROLES.parent / "src")
        (owned.place / "bin").mkdir()
        for name, text in STUBS.items():
            (owned.place / "bin" / name).write_text(f"#!/bin/sh\n{text}\n")
            (owned.place / "bin" / name).chmod(0o755)
        owned.sql("CREATE ROLE app LOGIN; ALTER DATABASE postgres OWNER TO app")
        owned.sql("CREATE DATABASE shop OWNER app")
        for database in DATABASES:
            owned.sql(OBJECTS, database, "app")
            for name, value in SETTINGS.items():
                owned.sql(f"ALTER DATABASE {database} SET {name} = {value}", database, "app")
        yield owned


@pytest.fixture(scope="module")
def planted() -> Iterator[Owned]:
    with owned_server() as owned:
        owned.sql("ALTER SYSTEM SET search_path = sales, public")
        owned.sql("ALTER SYSTEM SET timezone = 'Asia/Tokyo'")
        owned.sql("SELECT pg_reload_conf()")
        yield owned


@pytest.fixture
def owned(planted: Owned) -> Iterator[Owned]:
    """The server. Afterwards, no planted code has run for another role, and the owner is unchanged."""
    planted.sql("ALTER ROLE app NOSUPERUSER")
    owner = "SELECT r::text, (SELECT count(*) FROM pg_auth_members WHERE member = r.oid) FROM pg_authid r"
    before = planted.sql(f"{owner} WHERE rolname = 'app'")
    log = planted.place / "server.log"
    start = log.stat().st_size
    yield planted
    logged = log.read_bytes()[start:] + b"".join(map(Path.read_bytes, planted.place.glob("*/server.log")))
    ran = set(re.findall(r"LOG:  planted code ran (.{,90})", logged.decode(errors="replace")))
    assert (planted.sql(f"{owner} WHERE rolname = 'app'"), ran) == (before, set())
