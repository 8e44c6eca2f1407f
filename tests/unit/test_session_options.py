"""Every privileged session gets its options from `session_options`."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import yaml

from primacy_base.common.session_options import options, settings

ROOT = Path(__file__).parents[2]
CLIENT = r"\b(psql|pg_dump|pg_dumpall|pg_restore|pg_amcheck|vacuumdb|reindexdb)\b"
OPENS = re.compile(rf"(psycopg|Connection|PGconn)\.connect(_start)?\(|[\"/]{CLIENT}\"|{CLIENT} -\w")
HAS_OPTIONS = re.compile(r"session_options\.|\bsession\.(conninfo|elsewhere|local|unprivileged)\(")
OWN_OPTIONS = re.compile(r"-c ?(role|search_path|default_transaction_\w+)=")
EXCEPTIONS = {
    "src/failover_agent/adapters/postgres/upgrade/workspace.py": "only names programs",
    "src/failover_agent/adapters/postgres/upgrade/filtered_dump.py": "inherits pg_upgrade's PGOPTIONS",
    "src/primacy/cli/console/help.py": "only names commands",
    "src/primacy/cli/console/summaries.py": "only names commands",
    "src/primacy/node/migrate/physical/indexes.py": "only prints commands for the source",
    "src/primacy/cli/main.py": "only names commands",
    "src/primacy/cli/commands/extract/report.py": "only names commands",
    "src/primacy/node/backup/extract/dump.py": "opens no session with pg_restore",
    "src/primacy/node/backup/extract/request.py": "uses PrivateServer.conninfo",
    "src/primacy/node/backup/extract/undo/definitions.py": "opens no session with pg_restore",
    "src/primacy/node/backup/extract/undo/rehearsal.py": "uses PrivateServer.conninfo",
    "src/failover_agent/adapters/probes/attempt.py": "is given session.conninfo",
    "src/primacy/node/migrate/schema.py": "uses Server.conninfo",
    "src/primacy/node/backup/restore/read_back.py": "uses PrivateServer.conninfo",
    "src/primacy/node/backup/restore/staging/script.py": "uses PrivateServer.conninfo",
    "src/primacy_base/hosts/clients.py": "runs --version, and logs in as the application",
    "src/primacy_base/hosts/monitoring.py": "logs in as the exporter; the superuser's sessions use `psql()`",
    "src/primacy_base/hosts/pool_watch/login.py": "an ordinary role",
    "src/primacy_base/hosts/pool_watch/pooler.py": "PgBouncer's console",
    "src/primacy/node/migrate/stall.py": "only names programs",
    "src/primacy/node/migrate/physical/actions.py": "only prints commands for the operator",
    "src/primacy/node/upgrade/check.py": "only names programs",
    "src/primacy/node/upgrade/rehearsal.py": "uses pg_upgrade's PGOPTIONS",
    "src/primacy_base/hosts/plain_server.py": "writes the options of remove__backup into a script",
    "src/primacy_base/hosts/try_server.py": "a new, empty server, whose settings it tries",
}
# Sessions of an application's role, or without SQL.
UNPRIVILEGED = re.compile(r"primacy_app_user|service=|replication=yes|--version")


def files(*patterns: str) -> dict[str, str]:
    found = (path for pattern in patterns for path in ROOT.glob(pattern) if path.is_file())
    return {str(path.relative_to(ROOT)): path.read_text() for path in found}


PYTHON = files("src/failover_agent/**/*.py", "src/primacy*/**/*.py", "plugins/*/*.py", "roles/*/files/*.py")
ANSIBLE = files(
    "playbooks/*.yml", "playbooks/internal/*.yml", "roles/*/tasks/*.yml", "roles/*/handlers/*.yml"
)
SCRIPTS = files("roles/*/files/*.sh", "roles/*/templates/*.j2")
VARIABLES = files("roles/*/vars/*.yml", "roles/*/defaults/**/*.yml")


def tasks(entries: list[dict[str, Any]], inherited: str = "") -> Iterator[tuple[str, str]]:
    """Yield each task's name, and its text with the environments of its blocks and its play."""
    for entry in entries or ():
        parts = [
            key for key in ("pre_tasks", "tasks", "post_tasks", "block", "rescue", "always") if key in entry
        ]
        for key in parts:
            yield from tasks(entry[key], inherited + str(entry.get("environment", "")))
        if not parts and not re.search(r"builtin\.(assert|debug|fail|apt)'", str(list(entry))):
            body = {key: value for key, value in entry.items() if key != "name"}
            yield entry.get("name", ""), inherited + str(body).replace("':", ":")


def test_options_pin_the_path_and_escape_spaces() -> None:
    assert " -c search_path=pg_catalog " in options()
    assert options({"a.b": "c d\\"}).endswith(r" -c a.b=c\ d\\")
    assert "TimeZone" not in options({"TimeZone": None})


def test_a_version_gets_only_the_settings_that_it_has() -> None:
    newer = [set(settings(version=version)) - set(settings()) for version in (13, 14, 16, 17, 18)]

    idle = {"idle_session_timeout"}
    every = {*idle, "transaction_timeout", "event_triggers"}
    assert newer == [set(), idle, idle, every, every]


def test_no_file_has_a_copy_of_the_options() -> None:
    assert [
        name for name, text in (PYTHON | ANSIBLE | SCRIPTS | VARIABLES).items() if OWN_OPTIONS.search(text)
    ] == []


def test_every_module_that_connects_has_the_options() -> None:
    without = {name for name, text in PYTHON.items() if OPENS.search(text) and not HAS_OPTIONS.search(text)}

    assert without == {*EXCEPTIONS}


def test_every_connection_that_names_the_superuser_has_options() -> None:
    calls = (
        (name, ast.unparse(node))
        for name, text in PYTHON.items()
        if ".connect(" in text
        for node in ast.walk(ast.parse(text))
        if isinstance(node, ast.Call) and ast.unparse(node.func) == "psycopg.connect"
    )

    as_superuser = re.compile(r"user=('postgres'|SUPERUSER)")
    assert [name for name, call in calls if as_superuser.search(call) and "options=" not in call] == []


def test_every_script_and_variable_that_connects_requires_the_options() -> None:
    runs_client = re.compile(rf"^[^#\n]*{CLIENT}\"?,? -", re.MULTILINE)
    connecting = {name: text for name, text in (SCRIPTS | VARIABLES).items() if runs_client.search(text)}

    assert len(connecting) >= 2
    required = re.compile(r"\$\{PGOPTIONS:\?\}|primacy\.session_options")
    assert [name for name, text in connecting.items() if not required.search(text)] == []


def test_every_task_that_connects_passes_the_options() -> None:
    scripts = [Path(name) for name, text in SCRIPTS.items() if "PGOPTIONS" in text]
    connecting = {}
    for name, text in ANSIBLE.items():
        own = [re.escape(script.name) for script in scripts if script.parts[1] == Path(name).parts[1]]
        opens = "|".join([CLIENT, r"community\.postgresql\.", *own])
        if re.search(opens, text):
            found = tasks(yaml.safe_load(text))
            connecting |= {(name, task): body for task, body in found if re.search(opens, body)}

    assert len(connecting) >= 8
    privileged = {task: body for task, body in connecting.items() if not UNPRIVILEGED.search(body)}
    assert [task for task, body in privileged.items() if "primacy.session_options" not in body] == []
