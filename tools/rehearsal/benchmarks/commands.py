"""`./run measure --commands`: each command of `primacy` once, at two sizes, beside its floor.

Commands meet what an operator's previous command would have left: a cached inventory, and the SSH connections
that the read-only ones share. So these can be faster than their floor.
"""

from __future__ import annotations

import json
import math
import shutil
import statistics
import tempfile
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass

import yaml

from rehearsal.benchmarks import commands_table as table
from rehearsal.benchmarks.apply_table import seconds
from rehearsal.benchmarks.commands_table import Command, Figures, Floor
from rehearsal.benchmarks.copies import said
from rehearsal.benchmarks.delays import Delays
from rehearsal.benchmarks.version import BACKUP_S, Ran, Version, built
from rehearsal.cluster import ROOT
from rehearsal.controller import Controller
from rehearsal.demos.demo import refuse_if_running
from rehearsal.errors import RehearsalError
from rehearsal.lab import Lab
from rehearsal.waiting import wait_until

RUN_S = 17.5 * 60  # leaves half a minute to remove the lab
COMMAND_S = 120.0
LAST_START_S = 20.0  # before the end of the run
RECOVERY_S = 60.0
FLOOR_RUNS = 3
DECLARED = "sizes"  # the file in the inventory
PGBACKREST = ("pgbackrest", "--stanza=shop")
TABLE = """
create table if not exists t{0} (id int primary key, v text);
insert into t{0} select n, md5(n::text) from generate_series(1, 20) n on conflict do nothing;
"""
ONE_CALL = "import boto3; boto3.client('sts').get_caller_identity()"
ALLOW_TOKENS = "import boto3; boto3.client('iam').enable_outbound_web_identity_federation()"
SSH_ARGUMENTS = """
import json, sys
from primacy.cli.cluster.connection import Cluster
node = Cluster().node(sys.argv[1])
print(json.dumps([*node.ssh_arguments, node.address]))
"""


@dataclass(frozen=True, slots=True)
class Size:
    name: str
    databases: int
    roles: int
    tables: int  # in all databases together

    def settings(self) -> dict[str, object]:
        """Return the inventory's settings. One role has a password for `rotate`."""
        names = ["app", *(f"user{number}" for number in range(1, self.roles))]
        roles: list[dict[str, object]] = [{"name": name, "password_file": name} for name in names]
        roles[1]["rotate_days"] = 30
        databases = [{"name": name, "owner": "app"} for name in self.tables_by_database()]
        return {"postgresql_roles": roles, "postgresql_databases": databases}

    def tables_by_database(self) -> dict[str, int]:
        names = ["app", *(f"tenant{number}" for number in range(1, self.databases))]
        return {name: len(range(first, self.tables, len(names))) for first, name in enumerate(names)}

    def declare(self, version: Version) -> None:
        version.declare(DECLARED, **self.settings())


SMALL = Size("small", databases=3, roles=5, tables=200)
LARGE = Size("large", databases=30, roles=50, tables=2000)


def report(lab_name: str, commands: Sequence[Command], delays: Delays, *, keep: bool) -> bool:
    """Print the figures and their table. True unless a command has failed."""
    ends_at = time.monotonic() + RUN_S
    controller = Controller(ROOT, Lab(lab_name))
    first, *larger = _sizes(controller, keep)
    measured = {size.name: Figures() for size in (SMALL, LARGE)}

    with built("today", controller, delays, declare=first.declare, keep=keep) as version:
        try:
            version.attempt("-c", ALLOW_TOKENS, program="python")  # refused the second time
            for size in (first, *larger):
                if size in larger:
                    size.declare(version)
                    version.timed(f"`apply` of the {size.name} size", "apply")
                _create_tables(version, size)
                due = [command for command in commands if size == LARGE or not command.only_large]
                Round(version, size, measured[size.name], ends_at).measure(due)
        finally:
            print(f"\nAWS delays: {delays.describe() or 'none'}.\n")
            print(*table.lines(commands, measured), sep="\n", flush=True)

    return not any(ran.status for figures in measured.values() for ran in figures.runs.values())


def _sizes(controller: Controller, keep: bool) -> tuple[Size, ...]:
    """Return the sizes that are still possible: a kept cluster does not shrink. Refuses any other cluster."""
    file = controller.variables / f"{DECLARED}.yml"
    if not (keep and controller.lab.is_up() and file.is_file()):
        refuse_if_running(controller.lab)
        return SMALL, LARGE
    return (SMALL, LARGE) if yaml.safe_load(file.read_text()) == SMALL.settings() else (LARGE,)


def _create_tables(version: Version, size: Size) -> None:
    cluster = version.cluster
    primary = cluster.primary()
    for database, count in size.tables_by_database().items():
        cluster.query(primary, "".join(map(TABLE.format, range(count))), database)
    cluster.settle()


@dataclass(frozen=True, slots=True)
class Round:
    """The measurements at one size."""

    version: Version
    size: Size
    figures: Figures
    ends_at: float

    def measure(self, commands: Sequence[Command]) -> None:
        moment = self._restorable_moment()
        for floor in Floor:
            if any(command.floor is floor for command in commands) and self._left_s() > LAST_START_S:
                self._measure_floor(floor)

        is_cached = False
        with tempfile.TemporaryDirectory(prefix="primacy-commands-") as scratch:
            for command in commands:
                is_late = self._left_s() < LAST_START_S and command.name not in table.UNDONE_BY.values()
                if is_late or command in self.figures.runs:
                    continue
                if not is_cached and command.floor is not Floor.PLAYBOOK:
                    self._attempt("status")  # a playbook may have made the controller forget the inventory
                is_cached = command.floor is not Floor.PLAYBOOK

                words = command.words(standby=self._standby(), scratch=scratch, moment=moment)
                self._record(command, self._attempt(*words))
                if command.disturbs:
                    self._recover()

    def _left_s(self) -> float:
        return self.ends_at - time.monotonic()

    def _attempt(self, *words: str) -> Ran:
        return self.version.attempt(*words, timeout_s=min(COMMAND_S, max(self._left_s(), LAST_START_S)))

    def _record(self, command: Command, ran: Ran) -> None:
        self.figures.runs[command] = ran
        why = f": {table.last_line(ran)}" if ran.status else ""
        self._say(f"{command}: {seconds(ran.took_s)} s, CPU {seconds(ran.cpu_s)} s, exit {ran.status}{why}")

    def _say(self, text: str) -> None:
        print(f"{self.size.name}: {text}", flush=True)

    def _standby(self) -> str:
        cluster = self.version.cluster
        return min(cluster.nodes().keys() - {cluster.primary()})

    def _recover(self) -> None:
        try:
            self.version.cluster.wait_until_healthy(3, RECOVERY_S)
            self.version.cluster.wait_for_sync_set(2, RECOVERY_S)
        except RehearsalError as error:
            self._say(f"going on, although the cluster has not recovered: {error}")

    def _restorable_moment(self) -> str:
        """A time can be restored once the archive has a later commit."""
        cluster = self.version.cluster
        moment = math.ceil(time.time())
        wait_until(moment + 0.1)
        cluster.query(cluster.primary(), "update t0 set v = v", "app")
        cluster.as_superuser(cluster.primary(), *PGBACKREST, "check", timeout_s=BACKUP_S)
        return said(moment)

    def _measure_floor(self, floor: Floor) -> None:
        """A floor that fails costs its commands only their ratio."""
        measure: dict[Floor, Callable[[], float]] = {
            Floor.LOCAL: self._click_s,
            Floor.AWS: lambda: self._median_s("python", "-c", ONE_CALL),
            Floor.NODE: lambda: self._ssh_s() + self._click_s(),
            Floor.BACKUP: self._pgbackrest_s,
            Floor.PLAYBOOK: self._unchanged_apply_s,
        }
        try:
            self.figures.floors_s[floor] = took_s = measure[floor]()
        except RehearsalError as error:
            self._say(f"no floor from {floor.value}: {error.args[0]}")
        else:
            self._say(f"floor, {floor.value}: {seconds(took_s)} s")

    def _median_s(self, program: str, *words: str) -> float:
        return statistics.median(self.version.run(*words, program=program).took_s for _ in range(FLOOR_RUNS))

    def _click_s(self) -> float:
        return self._median_s("python", "-c", "import click")

    def _ssh_s(self) -> float:
        found = self.version.run("-c", SSH_ARGUMENTS, self.version.cluster.primary(), program="python")
        new_connection = ("-o", "ControlPath=none", "-o", "BatchMode=yes", *json.loads(found.stdout))
        return self._median_s(shutil.which("ssh") or "ssh", *new_connection, "true")

    def _pgbackrest_s(self) -> float:
        """The first backup copies the new tables. The second has as little to copy as the command's."""
        cluster = self.version.cluster
        backup = (cluster.primary(), *PGBACKREST, "--type=incr", "backup")
        cluster.as_superuser(*backup, timeout_s=BACKUP_S)
        began = time.monotonic()
        cluster.as_superuser(*backup, timeout_s=BACKUP_S)
        return time.monotonic() - began

    def _unchanged_apply_s(self) -> float:
        self.version.timed("`apply` that writes the receipts", "apply")
        self._record(table.APPLY, ran := self._attempt("apply"))
        self.version.require(ran.status == 0, "an unchanged apply has failed", ran)
        if not ran.has_no_changes:
            self._say("that apply made changes, so the floor is too high")
        return ran.took_s
