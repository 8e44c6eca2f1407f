"""What a node knows of its data moves with the data volume to a new instance (S12, N2)."""

from __future__ import annotations

import os
import threading
from types import SimpleNamespace

import pytest

from failover_agent import wiring
from failover_agent.adapters.linux import state_files
from failover_agent.adapters.linux.state_files import JsonStateFiles
from failover_agent.errors import FileNotWritten
from failover_agent.journal import Journal
from failover_agent.runtime.verification import Verification
from primacy_base.common.wait import wait_until

PROMOTION = {"epoch": 3, "from_timeline": 1, "timeline": 0, "fork": 0, "digest": ""}


@pytest.fixture
def start(tmp_path):
    """Starts an agent's state files on an instance. All instances get the same data volume."""

    def on(instance, cluster="shop"):
        postgres = SimpleNamespace(data_dir=tmp_path / "volume/main")
        config = SimpleNamespace(
            cluster=cluster, node="db1", state_dir=tmp_path / instance, postgres=postgres
        )
        assert wait_until(is_copied, 10, 0.01)
        files = wiring.make_state_files(config)
        assert wait_until(is_copied, 10, 0.01)
        return files

    (tmp_path / "volume").mkdir()
    return on


def is_copied():
    return all(thread.name != "state-copy" for thread in threading.enumerate())


def verification(files):
    return Verification(files, Journal(lambda: 0.0))


@pytest.mark.guard
def test_a_new_instance_has_the_mark_and_the_promotion_but_not_the_identity(start):
    old = start("old")
    verification(old).mark("a checksum failed")
    verification(old).request_after_rewind(1.0)
    old.save("promotion", PROMOTION)
    old.save("incarnation", {"id": "1"})

    new = start("new")

    assert (verification(new).differs, new.load("promotion")) == ("a checksum failed", PROMOTION)
    assert (new.load("verify-due"), new.load("incarnation")) == ({"rewound_at": 1.0}, None)
    assert start("third").load("promotion") == PROMOTION


def test_the_state_of_an_earlier_release_is_copied_at_the_first_start(start, tmp_path):
    JsonStateFiles(tmp_path / "old").save("promotion", PROMOTION)

    assert start("old").load("promotion") == start("new").load("promotion") == PROMOTION


def test_a_cleared_mark_stays_cleared(start):
    old = verification(start("old"))
    old.mark("a checksum failed")
    old.clear("cloned")

    assert verification(start("new")).differs == ""


def test_a_crash_before_the_copy_is_updated_revives_nothing(start, tmp_path):
    start("old").save("promotion", PROMOTION)
    assert wait_until(is_copied, 10, 0.01)
    JsonStateFiles(tmp_path / "old").forget("promotion")

    assert (start("old").load("promotion"), start("new").load("promotion")) == (None, None)


def test_another_cluster_takes_over_nothing(start):
    start("old").save("promotion", PROMOTION)

    assert start("new", cluster="copy").load("promotion") is None


def test_a_volume_that_refuses_writes_fails_no_change_and_gets_it_later(start, tmp_path, monkeypatch):
    old = start("old")
    monkeypatch.setattr(state_files, "COPY_RETRY_S", 0.01)
    (tmp_path / "volume").rmdir()

    old.save("promotion", PROMOTION | {"epoch": 2})
    old.save("promotion", PROMOTION)
    (tmp_path / "volume").mkdir()

    assert wait_until(is_copied, 10, 0.01)
    assert start("new").load("promotion") == PROMOTION


def test_a_hung_volume_holds_up_no_change(start, tmp_path, monkeypatch):
    def replace(source, target):
        if "volume" in target.parts[-2:]:
            assert answers.wait(10)
        real(source, target)

    old, answers, real = start("old"), threading.Event(), os.replace
    monkeypatch.setattr(type(tmp_path), "replace", replace)

    old.save("promotion", PROMOTION)

    assert (old.load("promotion"), is_copied()) == (PROMOTION, False)
    answers.set()
    assert wait_until(is_copied, 10, 0.01)


@pytest.mark.guard
def test_a_copy_that_cannot_be_read_is_not_taken_for_none(start, tmp_path):
    (tmp_path / "volume/.shop.db1.json").mkdir()

    with pytest.raises(FileNotWritten):
        start("new")
