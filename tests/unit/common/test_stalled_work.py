"""Work goes on for as long as it advances, and is ended when it does not."""

import itertools
import subprocess
import sys

import pytest

from primacy_base.common import programs, progress


def stalls_at(values, stalled_s=10):
    """Return the second at which a watch gives up on a sign that has one of `values` in each second."""
    second = 0
    watch = progress.Watch(lambda: values(second), stalled_s=stalled_s, now=lambda: second)
    while watch.left_s() > 0:
        second += 1
    return second


@pytest.mark.parametrize(
    ("values", "expected"),
    [
        pytest.param(lambda _: 7, 10, id="never changes"),
        pytest.param(lambda second: min(second, 5000), 5010, id="advances far beyond the limit"),
        pytest.param(lambda second: min(second // 9, 100), 910, id="advances just in time"),
        pytest.param(lambda _: None, 10, id="cannot be read"),
        pytest.param(lambda second: None if second % 2 else 7, 10, id="can be read only at times"),
    ],
)
def test_only_the_time_without_progress_is_limited(values, expected):
    assert stalls_at(values) == expected


def test_work_is_not_given_up_at_the_first_reading_of_its_sign():
    second = 0
    watch = progress.Watch(lambda: second, stalled_s=10, now=lambda: second)
    second = 60  # the watcher was suspended

    assert watch.left_s() > 0


def test_work_that_ends_at_once_never_reads_its_sign():
    next(progress.poll(pytest.fail, stalled_s=3600))


@pytest.mark.parametrize("on_line", [None, print])
@pytest.mark.parametrize("script", ["sleep 600", "kill -STOP $$", "sleep 600 & wait"])
def test_a_program_that_hangs_is_killed(script, on_line):
    with pytest.raises(programs.TookTooLong):
        programs.run(("sh", "-c", script), timeout_s=programs.Stall(0.1), on_line=on_line)


@pytest.mark.slow
def test_a_program_outlasts_the_limit_while_its_child_computes():
    work = "import time\nend = time.time() + 5\nwhile time.time() < end: pass"
    argv = ("sh", "-c", '"$0" -c "$1"; echo done', sys.executable, work)

    assert programs.run(argv, timeout_s=programs.Stall(2)).out == "done\n"


def test_a_program_that_waits_for_a_server_outlasts_the_limit_and_gets_all_its_input():
    limit = programs.Stall(0.1, signs=[itertools.count().__next__])

    done = programs.run(("sh", "-c", "sleep 0.3; wc -c"), timeout_s=limit, stdin="x" * 1_000_000)

    assert int(done.out) == 1_000_000


@pytest.mark.parametrize(("script", "changes"), [("while echo $PATH; do :; done", True), ("read _", False)])
def test_traffic_changes_only_while_a_process_group_sends_or_receives(script, changes):
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen(("sh", "-c", f"echo; {script}"), process_group=0, **pipes) as process:
        process.stdout.readline()
        traffic = progress.Traffic(lambda: progress.group(process.pid))
        before = traffic()
        if changes:
            process.stdout.read(1 << 18)

        assert (traffic() != before) is changes
        process.kill()


@pytest.mark.parametrize(
    ("state", "dirty_gib", "active_samples"),
    [
        pytest.param("D", (9, 9, 8, 7, 6), 3, id="syncfs"),
        pytest.param("D", (9, 9, 10, 9, 10, 9), 0, id="its volume hangs while another is written"),
        pytest.param("S", (9, 9, 8, 7, 6), 0, id="it waits for something else"),
    ],
)
def test_a_process_that_never_wakes_advances_while_the_cache_drains(
    state, dirty_gib, active_samples, tmp_path, monkeypatch
):
    meminfo = tmp_path / "meminfo"
    monkeypatch.setattr(progress, "MEMINFO", meminfo)
    monkeypatch.setattr(progress, "_usage", lambda _: progress._Usage(waits_for_storage=state == "D"))
    activity = progress.Activity(lambda: [1])

    for gib in dirty_gib:
        meminfo.write_text(f"Dirty:  {gib << 20} kB\nWriteback:  512 kB\nHugePages_Total:  0\n")
        counted = activity()

    assert counted == active_samples
