"""`./run measure --commands`: its list of commands, its rounds, and its table."""

import math
import os
from dataclasses import dataclass, field
from types import SimpleNamespace

import click
import pytest

from primacy.cli.main import main
from rehearsal.benchmarks import commands
from rehearsal.benchmarks import commands_table as table
from rehearsal.benchmarks.commands import LARGE, SMALL
from rehearsal.benchmarks.commands_table import Command, Figures, Floor
from rehearsal.benchmarks.version import Ran, Version
from rehearsal.cluster import ROOT
from rehearsal.controller import Controller
from rehearsal.errors import ClusterRunning, RehearsalError
from rehearsal.lab import Lab


def leaves(group, *way):
    context = click.Context(group)
    for name in group.list_commands(context):
        command = group.get_command(context, name)
        if isinstance(command, click.Group):
            yield from leaves(command, *way, name)
        else:
            yield " ".join((*way, name)), command


def test_every_command_is_either_timed_or_left_out():
    timed = {command.name for command in table.COMMANDS}
    left_out = [name for names in table.LEFT_OUT.values() for name in names]

    assert sorted([*timed, *left_out]) == sorted(dict(leaves(main)))


def test_every_command_accepts_its_arguments(tmp_path):
    known = dict(leaves(main))
    for command in table.COMMANDS:
        words = command.words(standby="db2", scratch=str(tmp_path), moment=commands.said(1_800_000_000))
        known[command.name].make_context(command.name, words[len(command.name.split()) :])


@pytest.mark.parametrize(
    ("only", "names"),
    [
        (["doctor", "backup list"], ["doctor", "backup list"]),
        (["config"], ["config show", "config replication", "config stack"]),
        (["drain", "pause"], ["pause", "resume", "drain", "undrain"]),
    ],
)
def test_only_selects_commands_with_what_undoes_them(only, names):
    assert [command.name for command in table.chosen(only)] == names


def test_a_command_that_is_not_timed_is_refused():
    with pytest.raises(RehearsalError):
        table.chosen(["status", "prometheus"])


def test_the_large_cluster_has_ten_times_the_tables_and_keeps_the_small_ones():
    small, large = SMALL.tables_by_database(), LARGE.tables_by_database()

    assert (sum(small.values()), sum(large.values())) == (200, 2000)
    assert all(large[name] >= count for name, count in small.items())


def test_a_kept_cluster_is_measured_from_its_size_on_and_any_other_is_refused(tmp_path):
    running = SimpleNamespace(lab=SimpleNamespace(name="measure", is_up=lambda: True), variables=tmp_path)
    with pytest.raises(ClusterRunning):
        commands._sizes(running, keep=True)

    for size, expected in ((SMALL, (SMALL, LARGE)), (LARGE, (LARGE,))):
        size.declare(Version("today", running, {}))
        assert commands._sizes(running, keep=True) == expected
    with pytest.raises(ClusterRunning):
        commands._sizes(running, keep=False)


def test_an_attempt_reports_the_status_and_cpu_time_and_ends_in_time():
    version = Version("today", Controller(ROOT, Lab("none")), os.environ)

    failed = version.attempt("-c", "exit 3", program="/bin/sh")
    late = version.attempt("60", program="/bin/sleep", timeout_s=0.1)

    assert (failed.status, late.status) == (3, 124)
    assert 0 < late.cpu_s < late.took_s < 30


class HealthyCluster:
    def primary(self):
        return "db1"

    def nodes(self):
        return dict.fromkeys(("db1", "db2", "db3"))

    def __getattr__(self, name):
        return lambda *_, **__: ""


@dataclass(frozen=True, slots=True)
class WithBrokenDoctor(Version):
    calls: list = field(default_factory=list)

    @property
    def cluster(self):
        return HealthyCluster()

    def attempt(self, *words, **_):
        self.calls.append(words)
        return Ran(1.0, "[]", "", status=int(words[0] == "doctor"))


def test_a_round_goes_on_after_a_failure():
    version, figures = WithBrokenDoctor("today", None, {}), Figures()

    commands.Round(version, LARGE, figures, math.inf).measure(table.COMMANDS)

    assert list(figures.runs) == list(table.COMMANDS)
    assert set(figures.floors_s) == set(Floor)
    assert ("reinit", "db2", "--yes") in version.calls


def test_a_late_round_only_undoes():
    figures = Figures()

    commands.Round(WithBrokenDoctor("today", None, {}), LARGE, figures, -math.inf).measure(table.COMMANDS)

    assert [command.name for command in figures.runs] == ["resume", "undrain"]


def test_rows_are_sorted_by_the_ratio_and_a_failure_has_none():
    slow, near = Command("list", "", Floor.AWS), Command("stop", "--dry-run", Floor.NODE)
    broken, missed = Command("doctor", "", Floor.NODE), Command("top", "", Floor.NODE)
    small = Figures({Floor.AWS: 1.0}, {slow: Ran(2.0, "", "")})
    failure = Ran(90.0, "", "checking\nError: no primary\nHINT: Wait.\n", status=1)
    runs = {slow: Ran(3.0, "", ""), near: Ran(4.0, "", ""), broken: failure}
    large = Figures({Floor.AWS: 0.5, Floor.NODE: 2.0}, runs)

    printed = list(table.lines([broken, near, slow, missed], {"small": small, "large": large}))
    rows = [[cell.strip() for cell in line.split("|")[1:-1]] for line in printed[2:]]

    assert rows == [
        ["`list`", "2.00", "3.00", "0.50", Floor.AWS.value, "6.0", ""],
        ["`stop --dry-run`", "", "4.00", "2.00", Floor.NODE.value, "2.0", "dry run"],
        ["`doctor`", "", "90.0", "", Floor.NODE.value, "", "large: exit 1: Error: no primary"],
        ["`top`", "", "", "", Floor.NODE.value, "", "not reached; use --only"],
    ]
