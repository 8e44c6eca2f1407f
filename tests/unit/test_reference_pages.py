"""The pages to look things up say what the code says, and leave nothing out."""

from __future__ import annotations

from pathlib import Path

import pytest
import yaml

from failover_agent.core.model import ServerState
from failover_agent.core.monitoring.alarms import ALARMS
from failover_agent.core.monitoring.member_states import MEMBER_STATES
from failover_agent.core.rules import RULES
from failover_agent.errors import every_error
from manual import settings
from manual.pages import FOLDER, ROOT, pages

PAGES = pages()


@pytest.mark.parametrize("path", PAGES, ids=lambda path: path.name)
def test_a_page_is_what_the_code_says(path: Path) -> None:
    assert path.read_text() == PAGES[path], "python -m manual"


def test_no_stale_page_is_left_in_the_reference() -> None:
    assert {path.name for path in set(FOLDER.iterdir()) - set(PAGES)} == {
        "benchmarks.json",
        "benchmarks.md",
        "benchmarks.svg",
        "cloudwatch.md",
        "ownership.md",
        "poolers.md",
        "simulated-aws.md",
        "sizing.md",
    }


def test_every_error_says_itself_what_it_means_and_what_to_do() -> None:
    """Not its parent's words: they are about more than this one."""
    silent = [cls.__name__ for cls in every_error() if not cls.__doc__ or "remedy" not in vars(cls)]

    assert silent == []


def test_a_name_means_one_thing() -> None:
    names = [*(cls.__name__ for cls in every_error()), *(rule.name for rule in RULES), *MEMBER_STATES]

    assert len(names) == len(set(names))


def test_every_state_of_postgresql_that_status_shows_is_explained() -> None:
    shown = {state.value for state in ServerState} - {ServerState.PRIMARY.value, ServerState.STANDBY.value}

    assert shown - set(MEMBER_STATES) == set()
    assert ALARMS


def test_every_setting_of_the_example_is_explained() -> None:
    example = yaml.safe_load((ROOT / "inventory/example/group_vars/all/cluster.yml").read_text())

    assert set(example) - {setting["name"] for setting in settings.data()} == set()
