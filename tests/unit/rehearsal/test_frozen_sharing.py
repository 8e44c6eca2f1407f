"""Checkouts share frozen regions, keep each other's, and stay within the disk."""

import json
import os
import shutil
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict
from types import SimpleNamespace

import pytest

from ec2_lab import frozen as regions
from rehearsal import frozen
from rehearsal.cluster import ClusterSpec

SPECS = [ClusterSpec(max_connections=100 + number) for number in range(20)]
ONE, OTHER, THIRD = SPECS[:3]
HOUR_S = 3600


class Machine:
    """Checkouts with one input each, and a disk with room for some regions above the reserve."""

    def __init__(self, place, monkeypatch):
        self.place, self.room, self.builds = place, 100, 0
        self.lab_version, self.image_built_ns = "1", 1
        monkeypatch.setattr(frozen, "REGIONS", regions.FrozenRegions(place / "frozen"))
        monkeypatch.setattr(regions, "lab_version", lambda: self.lab_version)
        monkeypatch.setattr(regions, "_built_ns", lambda _: self.image_built_ns)
        monkeypatch.setattr(shutil, "disk_usage", self.disk_usage)

    def disk_usage(self, _):
        return SimpleNamespace(free=frozen.FREE_BYTES + self.room - len(kept()) - 1)

    def checkout(self, name, content=""):
        (self.place / name).mkdir(exist_ok=True)
        (self.place / name / "LICENSE").write_text(content or name)
        return self.place / name

    def save(self, name, age_s=0):
        made = regions.Manifest("image", self.image_built_ns, 13, self.lab_version, time.time() - age_s)
        (frozen.REGIONS.directory / name).mkdir(parents=True)
        (frozen.REGIONS.directory / name / regions.MANIFEST).write_text(json.dumps(asdict(made)))

    def use(self, root, spec, age_s=0, while_building=str):
        lab = SimpleNamespace(call=lambda _, name, **__: self.save(name, age_s))
        with frozen.reserved(spec, root) as name:
            if not frozen.is_usable(name):
                self.builds += 1
                while_building()
                frozen.freeze(SimpleNamespace(lab=lab, wait_until_healthy=str), spec, name, root)
        return name


@pytest.fixture
def machine(tmp_path, monkeypatch):
    return Machine(tmp_path, monkeypatch)


def kept():
    return set(frozen.REGIONS.names())


def an_hour_passes():
    for file in frozen.REGIONS.directory.glob("*/*"):
        os.utime(file, (file.stat().st_mtime - HOUR_S,) * 2)


def test_no_region_is_built_twice_however_many_there_are(machine):
    root = machine.checkout("a")

    for spec in SPECS * 2:
        machine.use(root, spec)
        an_hour_passes()

    assert machine.builds == len(SPECS)


def test_a_checkout_with_another_lab_version_keeps_our_region(machine):
    ours = machine.use(machine.checkout("a"), ONE)
    machine.lab_version = "2"

    theirs = {machine.use(machine.checkout("b"), spec) for spec in SPECS}

    assert kept() == {ours, *theirs}


def test_a_changed_checkout_deletes_its_regions_once_no_other_has_those_sources(machine):
    a, b = machine.checkout("a", "same"), machine.checkout("b", "same")
    old = {machine.use(a, ONE), machine.use(a, OTHER), machine.use(b, ONE)}

    new = machine.use(machine.checkout("a", "changed"), ONE)
    assert kept() == {*old, new}

    newer = machine.use(machine.checkout("b", "changed too"), ONE)
    assert kept() == {new, newer}


def test_a_checkout_waits_for_the_region_that_an_identical_one_builds(machine, capsys):
    a, b = machine.checkout("a", "same"), machine.checkout("b", "same")
    building, deadline = threading.Event(), time.monotonic() + 60

    def until_the_other_waits():
        building.set()
        while not capsys.readouterr().err and machine.builds == 1:
            assert time.monotonic() < deadline
            time.sleep(0.01)

    with ThreadPoolExecutor(1) as elsewhere:
        first = elsewhere.submit(machine.use, a, ONE, while_building=until_the_other_waits)
        assert building.wait(60)
        assert machine.use(b, ONE) == first.result()
    assert machine.builds == 1


def test_any_checkout_deletes_expired_regions_and_those_of_a_removed_checkout(machine):
    machine.use(machine.checkout("a"), ONE, age_s=frozen.MAX_AGE_S)
    machine.use(gone := machine.checkout("gone"), ONE)
    shutil.rmtree(gone)

    assert {machine.use(machine.checkout("b"), ONE)} == kept()


def test_a_new_clone_takes_over_the_regions_of_a_removed_one(machine):
    old = machine.use(gone := machine.checkout("gone", "same"), ONE)
    shutil.rmtree(gone)

    assert {machine.use(machine.checkout("a", "same"), OTHER), old} == kept()


def test_regions_of_users_stay(machine):
    machine.save("before-upgrade.1", frozen.MAX_AGE_S)
    machine.save("run-3-pgpool-expired", frozen.MAX_AGE_S)

    assert {machine.use(machine.checkout("a"), ONE), "before-upgrade.1"} == kept()


def test_a_region_is_built_again_after_its_image(machine):
    root = machine.checkout("a")
    for spec in (ONE, OTHER):
        machine.use(root, spec)
    machine.image_built_ns += 1

    name = machine.use(root, ONE)

    assert (kept(), frozen.is_usable(name)) == ({name}, True)


def test_nothing_is_saved_if_the_checkout_changes_during_the_build(machine):
    machine.use(machine.checkout("a"), ONE, while_building=lambda: machine.checkout("a", "changed"))

    assert kept() == set()


def test_on_a_small_disk_our_least_recently_used_region_goes_and_no_other(machine):
    root, machine.room = machine.checkout("a"), 3
    theirs = machine.use(machine.checkout("b"), ONE)
    for spec in (ONE, OTHER, ONE):
        an_hour_passes()
        last = machine.use(root, spec)
    an_hour_passes()

    assert {machine.use(root, THIRD), last, theirs} == kept()


def test_without_any_room_a_region_that_was_just_asked_for_stays(machine):
    root = machine.checkout("a")
    for spec in (ONE, OTHER):
        machine.use(root, spec)
    an_hour_passes()
    machine.room = 0

    assert {machine.use(root, ONE), machine.use(root, THIRD)} == kept()


def test_locks_and_records_of_checkouts_do_not_pile_up(machine):
    for number in range(40):
        machine.use(machine.checkout(f"clone{number}"), ONE)
        an_hour_passes()

    assert len(list(frozen.REGIONS.directory.glob(".users/*"))) <= 2 * 24 + 1
