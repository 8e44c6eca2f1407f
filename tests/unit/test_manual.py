"""The manual holds: its links lead somewhere, and the commands that it tells people to type exist."""

from __future__ import annotations

import json
import re
import shlex
from itertools import pairwise
from pathlib import Path

import click
import pytest
from tests.support.site import built_in

from ec2_lab.cli import main as ec2_lab
from manual import alerts, metrics
from manual.commands import tree
from manual.examples import examples_of
from primacy.cli.main import main as primacy
from primacy.node.ctl.main import main as failoverctl

ROOT = Path(__file__).parents[2]
PAGES = [
    *sorted(ROOT.glob("*.md")),
    *sorted((ROOT / "docs").rglob("*.md")),
    *sorted(ROOT.glob("roles/*/README.md")),
]
PROGRAMS = {"primacy": primacy, "failoverctl": failoverctl}
CODE = re.compile(r"`([^`\n]+)`|^ {4,}(.+)$", re.MULTILINE)


def name(page: Path) -> str:
    return str(page.relative_to(ROOT))


def anchor_of(heading: str) -> str:
    """Return a heading's anchor, as GitHub makes it."""
    return re.sub(r"[^\w\- ]", "", heading.strip().lower()).replace(" ", "-")


def anchors(page: Path) -> set[str]:
    return set(map(anchor_of, re.findall(r"^#+ (.+)$", page.read_text(), re.MULTILINE)))


@pytest.mark.parametrize("page", PAGES, ids=name)
def test_every_link_leads_to_a_page_and_a_heading_that_exist(page: Path) -> None:
    dead = []
    for link in re.findall(r"\]\(([^)\s]+)\)", page.read_text()):
        file, _, anchor = link.partition("#")
        target = page.parent / file if file else page
        if "://" not in link and not (target.exists() and (not anchor or anchor in anchors(target))):
            dead.append(link)

    assert dead == []


def commands(text: str) -> list[str]:
    """Return every `failoverctl …` and `primacy …` in code: to the end of the line, a pipe or a comment."""
    code = [span or line for span, line in CODE.findall(text)]
    on_nodes = [found for piece in code for found in re.findall(r"failoverctl [^|;#&)]+", piece)]
    return on_nodes + re.findall(r"(?:`|^ {4,}|^\$ )(primacy [^`\n#|;&]+)", text, re.MULTILINE)


def complaint(line: str) -> list[str]:
    """Return the subcommands, long options and choices that the line's program would refuse."""
    program, *words = re.sub(r"(-i|--node) \S+|['\"\\]", "", line.partition(" -- ")[0]).split()
    command = PROGRAMS[program]
    parameters = list(command.params)
    for word in (word for word in words if word[0].islower()):
        if not isinstance(command, click.Group):
            break
        is_ctl = command is primacy and word == "ctl"
        command = failoverctl if is_ctl else command.get_command(click.Context(command), word)
        if command is None:
            return [word]
        parameters += command.params

    known = {"--help", "--", *(option for one in parameters for option in one.opts + one.secondary_opts)}
    unknown = [word for word in words if word.startswith("--") and word.partition("=")[0] not in known]
    choices = {one.opts[0]: one.type.choices for one in parameters if isinstance(one.type, click.Choice)}
    wrong = [value for option, value in pairwise(words) if value not in choices.get(option, [value])]
    return unknown + wrong


@pytest.mark.parametrize("page", PAGES, ids=name)
def test_every_command_that_the_manual_shows_exists(page: Path) -> None:
    assert {line: words for line in commands(page.read_text()) if (words := complaint(line))} == {}


@pytest.mark.parametrize(
    "line",
    [
        "primacy aply",
        "primacy apply --sure",
        "primacy ctl backup sttus",
        "primacy -i shop ctl status --sure",
        "primacy ctl config --mode sync",
        "failoverctl sttus",
        "failoverctl backup status --sure",
        "failoverctl config --mode sync",
    ],
)
def test_a_mistyped_command_is_noticed(line: str) -> None:
    assert complaint(line) == line.split()[-1:]


def test_every_metric_to_alert_on_is_shown() -> None:
    shown = set(re.findall(r"^\| `(primacy_\w+)`", metrics.page(), re.MULTILINE))
    settings = {one["name"] for one in json.loads((ROOT / "src/primacy/node/ctl/settings.json").read_text())}

    told = set(re.findall(r"primacy_\w+", (ROOT / "docs/how-to/monitoring.md").read_text()))

    assert told - shown - settings == set()


def test_every_alert_links_to_a_section_of_the_runbook_that_names_it() -> None:
    _, *parts = re.split(r"^#+ (.+)$", (ROOT / "docs/how-to/runbook.md").read_text(), flags=re.MULTILINE)
    sections = dict(zip(map(anchor_of, parts[::2]), parts[1::2], strict=True))

    links = re.findall(r"### (`[\w-]+`)\n\n.*runbook\.md#([\w-]+)\)", alerts.page())

    assert links
    assert [alert for alert, anchor in links if alert not in sections[anchor]] == []


def test_the_site_builds_without_a_warning(tmp_path: Path) -> None:
    site = built_in(tmp_path)

    assert sum(page.read_text().count('class="mermaid"') for page in site.rglob("*.html")) >= 3


@pytest.mark.parametrize("program", PROGRAMS | {"ec2-lab": ec2_lab})
def test_every_command_has_an_example_that_it_accepts(program: str) -> None:
    found = tree(program, (PROGRAMS | {"ec2-lab": ec2_lab})[program])

    for typed, command in ((typed, one) for typed, one in found if not isinstance(one, click.Group)):
        examples = examples_of(typed, command)
        assert examples, typed
        if program != "primacy":  # whose examples have tests of their own
            command.make_context(typed, shlex.split(examples[0].removeprefix(typed)))


def test_the_index_links_to_every_page() -> None:
    docs = ROOT / "docs"
    linked = set(re.findall(r"\]\(([^)#]+)", (docs / "index.md").read_text()))

    assert {str(page.relative_to(docs)) for page in docs.glob("*/*.md")} - linked == set()
