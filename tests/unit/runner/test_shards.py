"""Shards have every file once, keep kinds of cluster together, and are equally long."""

import json
import os
import subprocess
import sys

import pytest
from tests.lab.clusters import KINDS
from tests.runner import __main__ as runner
from tests.runner import plans
from tests.runner.features import ROOT
from tests.runner.kinds import NAMES, kinds_of
from tests.runner.shards import divide
from tests.runner.times import Duration

FILES = plans.everything()
ON_HOSTS = [file for file in FILES if file.startswith(("tests/lab/", "tests/long/"))]
YEAR = "tests/long/year/test_year.py"
MEASURED = {file: Duration(10.0 * len(file)) for file in ON_HOSTS} | {
    YEAR: Duration(4000),
    "clusters/SHARED/from_nothing": Duration(100),
    "molecule": Duration(900),
}


@pytest.mark.parametrize(
    ("file", "kinds"),
    [
        ("lab/failover/test_takeover.py", {"SHARED"}),
        ("lab/provisioning/test_build.py", {"SHARED"}),
        ("lab/migrate/test_smoke.py", {"SHARED"}),
        ("lab/migrate/test_failovers.py", {"WITHOUT_BACKUPS"}),  # named by a helper
        ("lab/update/test_update_stacks.py", {"ONE_NODE", "TWO_NODES", "PACEMAKER"}),
        ("lab/replace/test_replace.py", {"INIT_PRODUCTION"}),
        ("lab/provisioning/test_parts_left_out.py", {"INIT_PRODUCTION"}),
        ("long/equivalence/test_equivalence.py", {"INIT_PRODUCTION"}),
        ("lab/replace/test_single_node.py", {"INIT_DEVELOPMENT"}),
        ("lab/region/test_takeover.py", {"OF_A_PAIR"}),
        ("lab/upgrade/test_newest_version.py", set()),
        ("unit/runner/test_shards.py", set()),
    ],
)
def test_the_kinds_that_a_file_copies_are_found(file, kinds):
    assert kinds_of(f"tests/{file}") == kinds


def test_each_of_several_kinds_in_a_row_is_found():
    assert NAMES.findall("for kind in (clusters.POOLED, clusters.ONE_NODE):") == ["POOLED", "ONE_NODE"]


def test_every_kind_is_copied_by_a_file_unless_its_build_is_the_test():
    copied = {kind for file in FILES for kind in kinds_of(file)}

    assert KINDS.keys() - copied == {"WITHOUT_DEFAULTS", "NEWEST", "BEFORE_NEWEST"}


@pytest.mark.parametrize("measured", [{}, MEASURED], ids=["unmeasured", "measured"])
@pytest.mark.parametrize("count", [1, 3, 8])
def test_every_file_is_in_exactly_one_shard(count, measured):
    shards = divide(FILES, count, measured)

    assert len(shards) == count
    assert sorted(file for shard in shards for file in shard) == sorted(FILES)


@pytest.mark.parametrize("measured", [{}, MEASURED], ids=["unmeasured", "measured"])
def test_only_a_kind_that_exceeds_a_share_is_in_several_shards(measured):
    shards = divide(FILES, 8, measured)

    def shards_with(is_wanted):
        return sum(any(map(is_wanted, shard)) for shard in shards)

    spread = {kind for kind in KINDS if shards_with(lambda file, kind=kind: kinds_of(file) == {kind}) > 1}
    assert spread == {"SHARED"}
    assert shards_with(lambda file: file.startswith("molecule/")) == 1


def test_shards_are_equal_in_time_and_not_in_number():
    shards = divide(ON_HOSTS, 4, MEASURED | {YEAR: Duration(15000)})

    times_s = [sum(15000 if file == YEAR else MEASURED[file].wall_s for file in shard) for shard in shards]
    assert max(times_s) < 1.1 * min(times_s)
    assert YEAR in min(shards, key=len)


def test_without_durations_molecule_takes_the_place_of_tests_on_hosts():
    shards = divide(FILES, 8, {})

    (with_molecule,) = (shard for shard in shards if "molecule/postgresql" in shard)
    assert len({*with_molecule} & {*ON_HOSTS}) <= len(ON_HOSTS) / len(shards) - 3


def test_without_durations_every_shard_has_contract_tests():
    shards = divide(FILES, 8, {})

    assert all(any(file.startswith("tests/contract/") for file in shard) for shard in shards)


def test_another_process_that_lists_the_files_in_another_order_divides_them_alike():
    program = (
        "import json; from tests.unit.runner.test_shards import *;"
        "print(json.dumps([sorted(shard) for shard in divide(FILES[::-1], 5, MEASURED)]))"
    )
    environment = os.environ | {"PYTHONHASHSEED": "7"}

    printed = subprocess.check_output((sys.executable, "-c", program), cwd=ROOT, env=environment)

    assert json.loads(printed) == [sorted(shard) for shard in divide(FILES, 5, MEASURED)]


def test_the_option_gives_each_number_other_files(monkeypatch):
    asked = []
    monkeypatch.setattr(runner, "Results", lambda: None)
    monkeypatch.setattr(runner.machine, "lacks", lambda _: "")
    monkeypatch.setattr(runner, "resume", lambda files, *_, **__: asked.extend(files))

    for number in (1, 2):
        runner.main(["full", "--shard", f"{number}/2", "--dry-run"])

    assert sorted(asked) == sorted(FILES)


@pytest.mark.parametrize("text", ["0/4", "5/4", "1", "1/0", "-1/2", "a/b", "1/1000"])
def test_a_shard_that_does_not_exist_is_refused(text, capsys):
    with pytest.raises(SystemExit) as refused:
        runner.main(["full", f"--shard={text}"])

    assert (refused.value.code, text in capsys.readouterr().err) == (2, True)
