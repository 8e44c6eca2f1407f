"""What holds for every test of the project."""

from __future__ import annotations

import gc
import os
import signal
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from hypothesis import settings

import debians_calls

from .runner import fixed, machine
from .support.unsafe import UNSAFE, Unsafe

debians_calls.add()

# A busy machine is no defect: an example may take as long as it takes, and a failing one can be replayed.
settings.register_profile("primacy", deadline=None, print_blob=True)
settings.load_profile("primacy")

# Without keys the SDK would ask the metadata service of the machine that the tests run on.
os.environ["AWS_EC2_METADATA_DISABLED"] = "true"

# Tests start the venv's programs by name, also if it is not activated.
if (_programs := str(Path(sys.executable).parent)) not in os.get_exec_path():
    os.environ["PATH"] = os.pathsep.join((_programs, *os.get_exec_path()))

# A shell starts background jobs with SIGINT ignored, and nohup ignores SIGHUP. The programs under test would
# inherit that, but not a handler.
if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
    signal.signal(signal.SIGINT, signal.default_int_handler)
if signal.getsignal(signal.SIGHUP) is signal.SIG_IGN:
    signal.signal(signal.SIGHUP, lambda *_: None)

# `./run test` gives a second try only after pytest's own status for failures, which is 1.
UNSAFE_STATUS = 70
_unsafe: list[str] = []
_uncollected: list[str] = []


@pytest.fixture(autouse=True)
def _restored_signal_handlers() -> Iterator[None]:
    """A program that runs in a test's process leaves its handlers there, and some of them exit at once."""
    numbers = (signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM)
    handlers = {number: signal.getsignal(number) for number in numbers}
    yield
    for number, handler in handlers.items():
        signal.signal(number, handler)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--fail-unmet", action="store_true", help="fail the tests that this machine cannot run")


def pytest_configure(config: pytest.Config) -> None:
    """Give a run that selects nothing itself the unit tests of `./run test`."""
    has_paths = config.args_source is not pytest.Config.ArgsSource.TESTPATHS
    if not (has_paths or config.option.markexpr or config.option.keyword):
        config.option.markexpr = fixed.UNITS


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    """Skip a test whose marks require something that this machine lacks."""
    requirements = [requirement for mark in item.iter_markers("needs") for requirement in mark.args]
    if item.get_closest_marker("lab") or item.get_closest_marker("long"):
        requirements.insert(0, machine.LAB)

    for reason in filter(None, map(machine.lacks, requirements)):
        if item.config.getoption("--fail-unmet"):
            pytest.fail(reason, pytrace=False)
        item.user_properties.append((machine.UNMET, reason))
        item.add_marker(pytest.mark.skip(reason=reason))  # unlike pytest.skip(), it reports the test's place
        return


def pytest_collection_finish() -> None:
    gc.freeze()  # the modules and tests stay until the end, so no garbage collection needs to visit them
    gc.set_threshold(20_000)  # the default of 700 new objects starts a collection every few milliseconds


def pytest_collectreport(report: pytest.CollectReport) -> None:
    if report.failed:
        _uncollected.append(report.nodeid)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_makereport(item: pytest.Item, call: pytest.CallInfo[None]) -> None:
    if call.excinfo is not None and call.excinfo.errisinstance(Unsafe):
        item.user_properties.append(UNSAFE)  # the report takes it from a worker to the main process


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    if UNSAFE in map(tuple, report.user_properties):
        _unsafe.append(report.nodeid)


@pytest.hookimpl(optionalhook=True)
def pytest_handlecrashitem(crashitem: str) -> None:
    """Nobody knows what a test had found when its process died."""
    _unsafe.append(crashitem)


@pytest.hookimpl(trylast=True)
def pytest_sessionfinish(session: pytest.Session) -> None:
    if _unsafe:
        session.exitstatus = UNSAFE_STATUS
    elif _uncollected:  # pytest-xdist may have run nothing, and a second try would run only that file
        session.exitstatus = pytest.ExitCode.INTERRUPTED
