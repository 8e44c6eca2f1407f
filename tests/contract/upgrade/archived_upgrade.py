"""A server that archives by pgBackRest and is upgraded by pg_upgrade, in the order that the agents keep.

The new version is the installed one, which the installed pgBackRest knows.
"""

from __future__ import annotations

import json
import pwd
import re
import shlex
import shutil
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace

from failover_agent.adapters import archive
from failover_agent.adapters.http.handlers import App
from failover_agent.adapters.http.server import HttpServers
from failover_agent.adapters.postgres.data_dir import timelines
from failover_agent.core.replication import lsn
from primacy.node.backup.catalog import Catalog
from primacy.node.backup.repository import Repository
from primacy.node.backup.settings import Settings
from tests.contract.archived_server import CLUSTER, Server, archived_server, as_postgres
from tests.contract.backup.test_archiving import Agent
from tests.contract.postgres_nodes import newest_bin_dir, until
from tests.support.postgres_versions import bin_dir, major_version

ARCHIVE = "import sys; from failover_agent.adapters.archive import archive; sys.exit(archive(*sys.argv[1:]))"


@dataclass
class Upgrade:
    old: Server
    new: Server
    agent: Agent
    settings: Settings
    checkpoint: int = 0

    @property
    def versions(self) -> tuple[str, str]:
        old, new = ((self.old.place / name / "PG_VERSION").read_text().strip() for name in ("old", "new"))
        return old, new

    def catalog(self) -> Catalog:
        return Repository(self.settings).catalog(all_wal=True, named=True)

    def start(self, server: Server, name: str, timeline: int, archive_command: str) -> None:
        """Start as a standby, and promote to this timeline."""
        data = server.place / name
        (data / "standby.signal").touch()
        quoted = archive_command.replace("'", "''")
        with (data / "postgresql.conf").open("a") as config:
            config.write(f"archive_mode=on\narchive_command='{quoted}'\nwal_keep_size=64\nfsync=off\n")
            config.write("max_prepared_transactions=2\n")
            config.write(f"listen_addresses=''\nunix_socket_directories='{server.place}'\n")
        shutil.chown(data / "standby.signal", "postgres")
        as_postgres(server.bin_dir / "pg_ctl", "-D", data, "-l", server.place / "server.log", "-w", "start")
        for passed in range(2, timeline):
            if not (path := data / f"pg_wal/{passed:08X}.history").exists():
                path.write_text(timelines.MARK)
        server.ask("select pg_promote()")

    def stop_archiving(self) -> None:
        """Fail over to timeline 2, whose WAL never reaches the archive from the old server."""
        self.old.stop(self.old.place / "old")
        self.start(self.old, "old", 2, "false")

    def upgrade(self) -> None:
        place, old, new = self.old.place, self.old.place / "old", self.old.place / "new"
        self.old.stop(old)
        control = as_postgres(self.old.bin_dir / "pg_controldata", old)
        fields = dict(re.findall(r"(.+?): +(.+)", control))
        self.checkpoint = lsn.parse(fields["Latest checkpoint location"])
        (new.parent / "work").mkdir()
        shutil.chown(place / "work", "postgres")
        initdb = (self.new.bin_dir / "initdb", "-D", new, "--no-sync", "-A", "trust", "--wal-segsize=1")
        version = major_version(self.new.bin_dir)
        if fields["Data page checksum version"] != "0":
            as_postgres(*initdb, "--data-checksums")
        else:
            as_postgres(*initdb, *(["--no-data-checksums"] if version >= 18 else []))
        folders = ("-b", self.old.bin_dir, "-d", old, "-D", new)
        plain = ("-o", "-c archive_mode=off -c wal_keep_size=1000000", "--link")
        quick = ["--no-sync"] if version >= 15 else []
        as_postgres("env", "-C", place / "work", self.new.bin_dir / "pg_upgrade", *folders, *plain, *quick)
        note = {"system_identifier": fields["Database system identifier"], "data_dir": str(old)}
        (new / archive.UPGRADED_FROM).write_text(json.dumps(note | {"checkpoint": self.checkpoint}))
        shutil.chown(new / archive.UPGRADED_FROM, "postgres")
        self.use("new")

    def use(self, name: str) -> None:
        """Point pgBackRest at this data directory."""
        config = self.old.config
        config.write_text(re.sub("pg1-path=.*", f"pg1-path={self.old.place / name}", config.read_text()))

    def archive_command(self) -> str:
        push = f"pgbackrest --config={self.new.config} --stanza={CLUSTER} archive-push %p"
        stanza = f"{archive.UPGRADE_STANZA} --of {CLUSTER} {self.new.config}"
        return shlex.join((sys.executable, "-c", ARCHIVE, self.settings.agent, "%f", push, stanza))

    def serve(self) -> None:
        """Start the new version, and wait until it has archived a segment."""
        self.start(self.new, "new", 3, self.archive_command())
        self.archive_all()

    def archive_all(self) -> None:
        self.new.ask("select pg_current_xact_id()")
        name = self.new.ask("select pg_walfile_name(pg_switch_wal())")
        done = f"select last_archived_wal >= '{name}' or failed_count > 0 from pg_stat_archiver"  # noqa: S608
        until(lambda: self.new.ask(done) == "t", 120)
        failures = self.new.ask("select failed_count from pg_stat_archiver")
        assert failures == "0", (self.new.place / "server.log").read_text()[-3000:]


@contextmanager
def upgrade_of_archived_server() -> Iterator[Upgrade]:
    """The old version runs, with one backup of a table `rows` that has 1."""
    new_bin = newest_bin_dir()
    with archived_server(bundles=True, bin_dir=bin_dir(major_version(new_bin) - 1)) as old:
        place, agent = old.place, Agent()
        listeners = HttpServers(App(agent, ["db1"], postgres_uid=pwd.getpwnam("postgres").pw_uid))
        listeners.open_unix(place / "door", "postgres")
        here = {"state_dir": str(place), "postgres_socket": str(place), "agent": str(place / "door")}
        settings = replace(Settings(CLUSTER, 7, config=str(old.config)), **here)  # type: ignore[arg-type]
        try:
            yield Upgrade(old, Server(place, new_bin), agent, settings)
        finally:
            for running in place.glob("*/postmaster.pid"):
                as_postgres(new_bin / "pg_ctl", "-D", running.parent, "-m", "immediate", "stop")
            listeners.close()
