"""The entries of `failoverctl explain` and `primacy explain`, built from the installed package alone."""

from __future__ import annotations

import inspect
import json
import tomllib
from collections.abc import Iterator
from dataclasses import dataclass
from difflib import get_close_matches
from functools import cache
from importlib.resources import files
from typing import Any

from failover_agent.core.monitoring.alarms import ALARMS
from failover_agent.core.monitoring.member_states import MEMBER_STATES
from failover_agent.core.rules import RULES
from failover_agent.errors import NameNotKnown, every_error
from primacy.node.ctl.playbook_arguments import ARGUMENTS
from primacy.node.monitor.alerts.table import ALERTS, RUNBOOK
from primacy_base.common.typed_commands import for_operator

ONE_TYPO = 0.92  # difflib ratio that allows one wrong letter in a long name
ALIKE = 0.75  # difflib ratio that allows two wrong letters in a short name
PREFIXES = ("failover_agent_", "primacy_", "postgresql_")  # optional when looking up a setting


@dataclass(frozen=True, slots=True)
class Topic:
    name: str
    kind: str
    meaning: str
    remedy: str | None = None  # the operator's action; empty: none is needed; None: not applicable


def all_topics() -> Iterator[Topic]:
    for cls in every_error():
        yield Topic(cls.__name__, "error", _paragraphs(inspect.getdoc(cls) or ""), cls.remedy)
    yield from error_catalog().values()
    for rule in RULES:
        yield Topic(rule.name, "rule of the agent", f"The agent reports: {rule.because}.", rule.do)
    for name, meaning in MEMBER_STATES.items():
        yield Topic(name, "state in `primacy status`", meaning)
    for name, alarm in ALARMS.items():
        yield Topic(name, "alarm", f"{alarm.meaning}\n\nWhat the agent does: {alarm.agent}", alarm.do)
    for alert in ALERTS.values():
        yield Topic(alert.name, "alert", f"{alert.summary}.", f"{alert.action} See {RUNBOOK}#{alert.anchor}.")
    for setting in settings():
        default = f"Default: {setting['default']}." if setting["default"] else "It has no default."
        keys = "".join(f"\n  `{key}`: {meaning}" for key, meaning in setting.get("keys", {}).items())
        meaning = f"{setting['meaning']}{keys}\n\n{default} {setting['change']}"
        yield Topic(setting["name"], "setting in the inventory", meaning)
    for name, meaning in ARGUMENTS.items():
        yield Topic(name, "argument of a playbook, for -e", meaning)


def error_catalog() -> dict[str, Topic]:
    """Load the errors that are not the agent's classes: `Name = [meaning, remedy]` in errors/*.toml."""
    return {
        name: Topic(name, "error", meaning, remedy)
        for file in files("primacy.node.ctl").joinpath("errors").iterdir()
        if file.name.endswith(".toml")
        for name, (meaning, remedy) in tomllib.loads(file.read_text("utf-8")).items()
    }


def settings() -> list[dict[str, Any]]:
    """Load each setting's name, default, meaning and effect of a change, as `python -m manual` wrote them."""
    found: list[dict[str, Any]] = json.loads(files("primacy.node.ctl").joinpath("settings.json").read_text())
    return found


def about(name: str, program: str = "") -> list[Topic]:
    """Return the topics with this name, ignoring case and hyphens, or else those of the one close match.

    Raises NameNotKnown, with suggestions if several names are close.
    """
    index = _by_spelling()
    if found := index.get(_plain(name)) or _postgresql_error(name):
        return found
    near = get_close_matches(_plain(name), index, n=5, cutoff=ONE_TYPO)
    near = near or get_close_matches(_plain(name), index, n=5, cutoff=ALIKE)
    names = list(dict.fromkeys(topic.name for spelling in near for topic in index[spelling]))
    if len(near) == 1:
        return index[near[0]]

    expected = "a name that `primacy status` shows"
    hint = "`primacy explain --node THIS_NODE` explains the node's current state."
    if names:
        expected = f"one of {', '.join(names)}"
        hint = f"Did you mean {' or '.join(f'`primacy explain {one}`' for one in names)}?"
    raise NameNotKnown.about(
        name,
        value="no error, rule, state, alarm, alert or setting has this name",
        expected=for_operator(expected, program),
        hint=for_operator(hint, program),
    )


@cache
def _by_spelling() -> dict[str, list[Topic]]:
    index: dict[str, list[Topic]] = {}
    for topic in all_topics():
        for spelling in {_plain(topic.name), _plain(_without_prefix(topic))}:
            index.setdefault(spelling, []).append(topic)
    return index


def _postgresql_error(name: str) -> list[Topic]:
    """Describe one of PostgreSQL's own errors, which a migration passes on under psycopg's name for it."""
    from psycopg import errors

    if not (sqlstate := getattr(getattr(errors, name, None), "sqlstate", None)):
        return []
    remedy = "The message has PostgreSQL's own text, and the server's log may have details."
    return [Topic(name, "error", f"PostgreSQL failed a statement with SQLSTATE {sqlstate}.", remedy)]


def _plain(name: str) -> str:
    return "".join(letter for letter in name.lower() if letter.isalnum())


def _without_prefix(topic: Topic) -> str:
    prefix = next((p for p in PREFIXES if topic.name.startswith(p)), "")
    return topic.name.removeprefix(prefix)


def _paragraphs(text: str) -> str:
    """Join each paragraph into one line, so that it can be wrapped to the terminal's width."""
    return "\n\n".join(" ".join(part.split()) for part in text.split("\n\n"))
