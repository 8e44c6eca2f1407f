"""The playbook lock and its keeper, with real processes and the lab's DynamoDB."""

from __future__ import annotations

import functools
import json
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from dataclasses import replace
from types import SimpleNamespace
from typing import Any

import pytest

from failover_agent.adapters.aws.lease_store import DynamoLeaseStore
from primacy.cli.cluster import operations
from primacy.controller import lock_keeper, playbook_lock, replicas, retire_lease
from primacy_base.common import processes
from rehearsal.waiting import wait_for
from tests.contract.provisioning.locked_region import ELSEWHERE, TABLE, items, lock_of, region_with_table
from tests.unit.roles.region import ROOT, Region

Process = subprocess.Popen[str]
Start = Callable[..., tuple[Process, Process]]


@pytest.fixture
def region(tmp_path: Any) -> Iterator[Region]:
    with region_with_table(tmp_path) as region:
        yield region


@pytest.fixture
def start(region: Region) -> Iterator[Start]:
    """Start a process in the place of ansible-playbook, and a keeper that has taken the lock for it."""
    with ExitStack() as stack:

        def started(*argv: str, **more: Any) -> Process:
            process = stack.enter_context(subprocess.Popen(argv, text=True, **more))
            stack.callback(process.kill)
            return process

        def both(**more: object) -> tuple[Process, Process]:
            run = started("sleep", "600", stderr=subprocess.PIPE)
            where = {"region": "eu-central-1", "table": TABLE, "cluster": "shop", "playbook": "site.yml"}
            request = json.dumps({**where, "process": processes.name(run.pid), "renew_s": 0.3, **more})
            argv = (sys.executable, "-m", "primacy.controller.lock_keeper", request)
            keeper = started(*argv, cwd=ROOT / "src", env=region.environment(), stdout=subprocess.PIPE)
            assert keeper.stdout is not None
            assert json.loads(keeper.stdout.read())["state"] == "held"
            return run, keeper

        yield both


@pytest.mark.guard
def test_another_controller_is_refused_with_the_holder_of_the_lock(region: Region) -> None:
    assert lock_of(region, ELSEWHERE).take() is None

    state, message = lock_keeper.take(lock_of(region, replace(ELSEWHERE, user="bob", scope="other")))

    assert state == "taken"
    assert "update.yml (ann@laptop, process 4711, since 20" in message
    assert lock_of(region, ELSEWHERE).read().holder == ELSEWHERE


def test_the_replicas_stay_held_for_as_long_as_the_run_lasts(region: Region, start: Start) -> None:
    item = replicas.Item(lock_of(region, ELSEWHERE).dynamodb, TABLE, "shop#2")
    start(renew_s=0.01)
    replicas.hold(item, region.ec2, {})
    soon = time.time() + 600

    item.update(held_until=str(soon))

    wait_for("a longer hold", lambda: float(item.update(skipped="")["held_until"]) > soon, 120)
    replicas.release(item, ())
    replicas.extend(item.dynamodb, TABLE, "shop")
    assert item.update(skipped="")["held_until"] == "0"


def test_a_command_renews_its_lock_until_it_releases_it(region: Region, monkeypatch) -> None:
    lock = lock_of(region, ELSEWHERE)
    monkeypatch.setattr(lock_keeper, "lock_for", lambda _: lock)
    monkeypatch.setattr(lock_keeper, "Request", functools.partial(lock_keeper.Request, renew_s=0.1))

    with operations.locked(
        SimpleNamespace(name="shop", region="", store_table=TABLE, secrets_dir=region.place), "teardown", ""
    ):
        (keeper,) = (one for one in threading.enumerate() if one.name == "lock-keeper")
        first = lock.read().expires
        wait_for("a renewal", lambda: lock.read().expires > first, 30)

    assert (keeper.is_alive(), lock.read().holder) == (False, None)


@pytest.mark.guard
def test_another_cluster_has_its_own_lock(region: Region) -> None:
    lock_of(region, ELSEWHERE).take()

    assert replace(lock_of(region, replace(ELSEWHERE, scope="other")), cluster="shop2").take() is None


def test_a_controllers_clock_does_not_expire_a_lock(region: Region, monkeypatch: pytest.MonkeyPatch) -> None:
    lock_of(region, ELSEWHERE).take()
    monkeypatch.setattr(playbook_lock, "time", type("Ahead", (), {"time": lambda: time.time() + 3600}))

    assert lock_of(region, replace(ELSEWHERE, scope="other")).take() is not None


@pytest.mark.guard
def test_an_expired_lock_goes_to_the_next_run_and_the_old_one_cannot_touch_it(
    region: Region, monkeypatch: pytest.MonkeyPatch
) -> None:
    old, new = lock_of(region, ELSEWHERE), lock_of(region, replace(ELSEWHERE, scope="other"))
    with monkeypatch.context() as patch:
        patch.setattr(playbook_lock, "TTL_S", 0)
        old.take()
        assert old.renew() is None, "no other run has begun"

    assert new.take() is None
    assert old.renew() is not None
    old.release()
    assert new.read().holder == new.run


def test_of_two_runs_that_found_it_free_one_gets_it(region: Region) -> None:
    first, second = lock_of(region, ELSEWHERE), lock_of(region, replace(ELSEWHERE, scope="other"))
    second.dynamodb.meta.events.register("before-call.dynamodb.UpdateItem", lambda **_: first.take())

    refused = second.take()

    assert refused is not None
    assert refused.holder == ELSEWHERE


def test_a_reused_process_id_does_not_keep_the_lock(region: Region) -> None:
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as other:
        alive = replace(ELSEWHERE, process=processes.name(other.pid))
        lock_of(region, replace(alive, process=f"{other.pid} 1")).take()

        assert lock_of(region, alive).take() is None
        assert lock_of(region, ELSEWHERE).take() is not None


def test_without_proc_a_running_process_is_detected_with_ps(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Any
) -> None:
    monkeypatch.setattr(processes, "PROC", tmp_path)  # as on macOS
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as other:
        name = processes.name(other.pid)
        assert processes.is_running(name)
        other.kill()
        wait_for("the zombie", lambda: not processes.is_running(name), 10)


def test_the_keeper_renews_the_lock_and_releases_it_after_sigkill(region: Region, start: Start) -> None:
    run, keeper = start()
    lock = lock_of(region, ELSEWHERE)
    first = lock.read()
    wait_for("a renewal", lambda: lock.read().expires > first.expires, 30)
    assert lock.read().since == first.since

    run.kill()  # and nobody reaps it

    assert keeper.wait(30) == 0
    assert items(region) == []


def test_the_next_run_does_not_wait_though_the_keeper_was_killed_too(region: Region, start: Start) -> None:
    for process in reversed(start()):
        process.kill()
        process.wait()
    assert len(items(region)) == 1

    run, _ = start()

    holder = lock_of(region, ELSEWHERE).read().holder
    assert holder is not None
    assert holder.process == processes.name(run.pid)


def test_a_run_that_wakes_up_without_its_lock_is_terminated(region: Region, start: Start) -> None:
    run, keeper = start()
    keeper.send_signal(signal.SIGSTOP)
    delete_items(region)
    assert lock_of(region, ELSEWHERE).take() is None

    keeper.send_signal(signal.SIGCONT)

    assert "LockLost: " in run.communicate(timeout=30)[1]
    assert run.returncode == -signal.SIGTERM
    keeper.wait(30)
    assert lock_of(region, ELSEWHERE).read().holder == ELSEWHERE


def delete_items(region: Region) -> None:
    for item in items(region):
        key = {name: item[name] for name in ("cluster", "item")}
        region.lab.client("dynamodb").delete_item(TableName=TABLE, Key=key)


def test_teardown_deletes_lock_and_table_and_continues(region: Region, start: Start) -> None:
    run, keeper = start(deletes_lock=True)

    forget = (sys.executable, "-m", "primacy.controller.forget_cluster")
    request = json.dumps({"region": "eu-central-1", "table": TABLE, "cluster": "shop"})
    output = subprocess.check_output(forget, input=request, env=region.environment(), text=True)

    assert json.loads(output)["table"] == "gone"
    assert keeper.wait(30) == 0
    assert run.poll() is None


def test_agents_and_retire_lease_ignore_the_lock_item(region: Region) -> None:
    client = region.lab.client("dynamodb")
    store = DynamoLeaseStore(client, table=TABLE, cluster="shop", request_timeout_s=30)

    lock_of(region, ELSEWHERE).take()

    assert (store.read(), store.records("")) == (None, {})
    assert retire_lease.read(client, TABLE, "shop")["exists"] is False


def test_a_table_with_other_keys_is_not_written(region: Region) -> None:
    client = region.lab.client("dynamodb")
    client.create_table(
        TableName="theirs",
        KeySchema=[{"AttributeName": "cluster", "KeyType": "HASH"}],
        AttributeDefinitions=[{"AttributeName": "cluster", "AttributeType": "S"}],
        BillingMode="PAY_PER_REQUEST",
    )

    assert lock_keeper.take(replace(lock_of(region, ELSEWHERE), table="theirs"))[0] == "no-table"
    assert client.scan(TableName="theirs")["Items"] == []
