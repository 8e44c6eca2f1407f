"""A segment that the archive has from elsewhere stops archiving until a person does what the runbook says."""

from __future__ import annotations

import re
import shutil

import pytest

from rehearsal.cluster import ROOT
from rehearsal.waiting import wait_for
from tests.contract.archived_server import CLUSTER, Server, archived_server, as_postgres

pytestmark = pytest.mark.needs("root")

PRINTED = re.compile(r"^    runuser -u postgres -- (pgbackrest .*)$", re.M)
ARCHIVED = "select last_archived_wal from pg_stat_archiver"
FAILED = "select last_failed_wal from pg_stat_archiver"


def test_the_runbooks_commands_let_archiving_go_on() -> None:
    page = (ROOT / "docs/how-to/runbook.md").read_text().split("## WAL that differs")[1].split("\n## ")[0]
    look, remove = PRINTED.findall(page)
    with archived_server() as server:
        server.ask("insert into rows values (2)")
        segment = server.ask("select pg_walfile_name(pg_current_wal_lsn())")
        archive_another(server, segment)
        server.ask("select pg_switch_wal()")
        wait_for("a failure", lambda: server.ask(FAILED) == segment, 120)

        path = typed(server, look, SEGMENT=segment)
        assert segment in path
        typed(server, remove, PATH=path)

        wait_for("the segment in the archive", lambda: server.ask(ARCHIVED) >= segment, 120)


def archive_another(server: Server, name: str) -> None:
    """Some other WAL of this server's, under that name."""
    last = server.ask(ARCHIVED)[:24]
    other = server.place / name
    shutil.copy(server.place / "old" / "pg_wal" / last, other)
    shutil.chown(other, "postgres")
    as_postgres("pgbackrest", f"--config={server.config}", f"--stanza={CLUSTER}", "archive-push", other)


def typed(server: Server, command: str, **names: str) -> str:
    for name, value in {"NAME": CLUSTER, **names}.items():
        command = command.replace(name, value)
    program, *words = command.split()
    return as_postgres(program, f"--config={server.config}", *words)
