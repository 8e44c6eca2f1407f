"""Playbooks wait for as long as a node's copy advances, and no longer."""

import json
import os
import subprocess
import sys

import pytest
from tests.unit.roles.programs import ROLES

from primacy_base.hosts.healthy import Progress, problems

HOUR_S = 3600
AWAITED = ["db1", "db2"]


def status(state, lag=None, work=None):
    job = next((one for one in ("clone", "rewind", "start") if state.split()[0] == one), "")
    members = [
        {"name": "db1", "state": "running"},
        {"name": "db2", "state": state, "job": job, "lag_bytes": lag} | ({"work": work} if work else {}),
        {"name": "db3", "state": "silent"},  # not awaited
    ]
    return {"holder": "db1", "members": members}


def waited_s(state_at, lag_at=lambda _: None, work_at=lambda _: None):
    """As the task does: in calls of a minute, each of which gets what the last one recorded."""
    now, record = 0, "{}"

    def read(_timeout_s):
        return status(state_at(now), lag_at(now), work_at(now)) if state_at(now) else None

    while True:
        progress = Progress(read, AWAITED, json.loads(record), lambda: now)  # noqa: B023  # the present value
        for _ in range(12):
            if (seen := progress(1)) and not list(problems(seen, AWAITED, routed=False)):
                return now
            now += 5
        if progress.has_stalled(100):
            return now
        record = json.dumps(progress.record)


def test_a_clone_of_14_hours_is_awaited_although_the_agent_sometimes_gives_no_answer():
    def state_at(s):
        if s >= 14 * HOUR_S:
            return "streaming"
        return None if s % 600 == 595 else f"clone {s * 100 // (14 * HOUR_S)} %"

    assert waited_s(state_at) == 14 * HOUR_S


def test_a_standby_that_replays_from_the_archive_is_awaited():
    assert waited_s(lambda s: "not streaming" if s < HOUR_S else "streaming", lambda s: HOUR_S - s) == HOUR_S


@pytest.mark.parametrize(("job", "has_stalled"), [("promote", False), ("", True)])
def test_a_promotion_is_awaited_by_its_job_alone(job, has_stalled):
    seen = status("promote")
    seen["members"][1]["job"] = job
    now = [0]
    progress = Progress(lambda _: seen, AWAITED, {}, lambda: now[0])

    progress(1)
    now[0] = 600

    assert progress.has_stalled(100) is has_stalled


def work(name, elapsed_s, left_bytes=None):
    return {"name": name, "step": "", "elapsed_s": elapsed_s, "percent": None, "left_bytes": left_bytes}


@pytest.mark.parametrize(
    ("work_at", "is_awaited"),
    [
        (lambda s: work("promote", s), True),
        (lambda s: work("start", s), True),
        (lambda s: work("rewind", s) if s < HOUR_S else work("clone", s - HOUR_S), True),
        (lambda s: work("replay", s, left_bytes=10**9 - s), True),
        (lambda s: work("replay", s, left_bytes=10**9), False),
        (lambda s: work("promote", s % 300), False),
    ],
    ids=["promotion", "start", "rewind, then clone", "replay", "replay stands still", "attempts fail"],
)
def test_work_that_its_agent_lets_run_is_awaited_but_not_its_repetitions(work_at, is_awaited):
    took_s = waited_s(lambda s: "not streaming" if s < 3 * HOUR_S else "streaming", work_at=work_at)

    assert (took_s == 3 * HOUR_S) is is_awaited


@pytest.mark.parametrize(
    ("state_at", "limit_s"),
    [
        (lambda _: "stopped", 120),
        (lambda _: None, 120),
        (lambda s: ("clone", "clone 1 %", "absent")[s // 7 % 3], 240),
        (lambda s: f"clone {s % 900 // 10} %" if s < 10 * HOUR_S else "streaming", HOUR_S),
        (lambda _: "clone 42 %", HOUR_S),
    ],
    ids=["nothing happens", "no agent", "a clone fails at once", "a clone fails late", "a clone hangs"],
)
def test_the_wait_ends_for_a_node_that_makes_no_progress(state_at, limit_s):
    assert waited_s(state_at) <= limit_s


@pytest.mark.playbook
@pytest.mark.parametrize(
    ("role", "tasks"), [("failover_agent", "await_copies"), ("rolling", "wait")], ids=["site", "rolling"]
)
def test_the_playbooks_show_the_progress_until_the_node_streams(tmp_path, role, tasks):
    states = ("rewind 10 %", "clone 40 %", "clone 80 %", "streaming")
    two_nodes = ({"holder": "db1", "members": status(state)["members"][:2]} for state in states)
    (tmp_path / "answers").write_text("".join(json.dumps(one) + "\n" for one in two_nodes))
    answer = "head -n 1 answers; sed -i '1{$!d}' answers"  # the last one stays
    (tmp_path / "failoverctl").write_text(f"#!/bin/sh\ncd {tmp_path}; {answer}\n")
    (tmp_path / "failoverctl").chmod(0o755)
    task = {"ansible.builtin.include_role": {"name": role, "tasks_from": tasks}}
    play = {
        "hosts": "localhost",
        "gather_facts": False,
        "vars": {"failover_agent__call_s": 0},
        "tasks": [task],
    }
    (tmp_path / "play.yml").write_text(json.dumps([play]))
    inherited = {name: value for name, value in os.environ.items() if not name.startswith("ANSIBLE_")}
    own = {"PATH": f"{tmp_path}:{os.environ['PATH']}", "ANSIBLE_CONFIG": str(ROLES.parent / "ansible.cfg")}

    done = subprocess.run(
        (sys.executable, "-m", "ansible.cli.playbook", "-i", "localhost,", "-c", "local", "play.yml"),
        cwd=tmp_path,
        env=inherited | own,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
    )

    assert done.returncode == 0, done.stdout
    assert all(f"(item=db2 {state})" in done.stdout for state in states[:-1]), done.stdout
    assert len((tmp_path / "answers").read_text().splitlines()) == 1
