"""A silent host is named after seconds, and a whole run then still waits for its reboot."""

import time
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest
from tests.support.plays import load_collection


@pytest.fixture
def plugin():
    load_collection()
    from ansible_collections.primacy.primacy.plugins.action import wait_for_ssh

    return wait_for_ssh


def run(plugin, monkeypatch, age_s, answers_after_s=1e9, ssh_timeout_s=20, check_mode=False, **args):
    """Return the result and the seconds that it took, on a clock that only hanging connections advance."""
    clock = SimpleNamespace(now=0.0)

    def sleep(seconds):
        clock.now += seconds

    def attempt(timeout_s):
        clock.now = min(clock.now + timeout_s, answers_after_s)
        return "" if clock.now == answers_after_s else plugin.TIMED_OUT

    monkeypatch.setattr(
        plugin, "time", SimpleNamespace(time=time.time, monotonic=lambda: clock.now, sleep=sleep)
    )
    monkeypatch.setattr(plugin.ActionBase, "run", lambda *_: {})
    connection = SimpleNamespace(get_option={"timeout": ssh_timeout_s}.get)
    task = SimpleNamespace(args=args, check_mode=check_mode)
    action = plugin.ActionModule(task, connection, None, None, None)
    assert args.keys() <= action._VALID_ARGS
    action._attempt = attempt

    variables = {"inventory_hostname": "db2"}
    if age_s is not None:
        variables["ec2_launch_time"] = datetime.now(UTC) - timedelta(seconds=age_s)
    return action.run(task_vars=variables), round(clock.now)


@pytest.mark.parametrize(("age_s", "waited_s"), [(86400, 20), (500, 100), (10, 300), (None, 300)])
@pytest.mark.parametrize("how", ["gives_up", "check_mode"])
def test_the_wait_for_a_dead_host_depends_on_its_age(plugin, monkeypatch, age_s, waited_s, how):
    result, took_s = run(plugin, monkeypatch, age_s, **{how: True})

    assert result["msg"].startswith("HostUnreachable: db2 ")
    assert took_s == pytest.approx(waited_s, abs=2)


@pytest.mark.parametrize(("answers_after_s", "waited_s"), [(90, 90), (1e9, 300)])
def test_a_rebooting_host_is_named_early_and_waited_for(plugin, monkeypatch, answers_after_s, waited_s):
    named_at = []
    display = SimpleNamespace(warning=lambda _: named_at.append(plugin.time.monotonic()))
    monkeypatch.setattr(plugin, "Display", lambda: display)

    result, took_s = run(plugin, monkeypatch, 86400, answers_after_s, timeout=300, sleep=1)

    assert (named_at, took_s, result.get("failed", False)) == ([20], waited_s, waited_s == 300)


def test_a_new_host_may_take_minutes_to_boot(plugin, monkeypatch):
    assert run(plugin, monkeypatch, 10, answers_after_s=200) == ({"changed": False, "answers": True}, 200)


@pytest.mark.parametrize(("age_s", "is_booting"), [(10, True), (86400, False)])
def test_a_probe_never_waits_for_a_boot(plugin, monkeypatch, age_s, is_booting):
    result, took_s = run(plugin, monkeypatch, age_s, is_probe=True)

    assert (result["answers"], result["is_booting"], took_s) == (False, is_booting, 20)


@pytest.mark.parametrize("is_probe", [True, False])
def test_a_raised_ssh_timeout_is_waited_for(plugin, monkeypatch, is_probe):
    result, _ = run(plugin, monkeypatch, 86400, 55, ssh_timeout_s=60, is_probe=is_probe, gives_up=True)

    assert result["answers"]
