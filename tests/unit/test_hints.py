"""Every command, option, playbook and variable that a message tells people to type exists."""

from __future__ import annotations

import ast
import re
import shlex
from collections.abc import Iterator
from functools import cache
from pathlib import Path

import click
import pytest

from primacy.cli.main import main as primacy
from primacy.node.ctl.main import main as failoverctl
from primacy.node.ctl.topics import all_topics

ROOT = Path(__file__).parents[2]
PLACEHOLDER = re.compile(r"[{…]|^[A-Z_]+$")


@cache
def sources() -> dict[str, str]:
    """The product's files, each on one line, with adjacent string literals joined."""
    tops = ("src/failover_agent", "src/primacy", "src/primacy_base", "plugins", "roles", "playbooks")
    paths = (path for top in tops for path in (ROOT / top).rglob("*"))
    return {
        str(path.relative_to(ROOT)): " ".join(re.sub(r'"\n\s*f?"', "", path.read_text()).split())
        for path in paths
        if path.suffix in (".py", ".yml", ".toml") and "collections" not in path.parts
    }


def named(pattern: str) -> Iterator[tuple[str, str]]:
    return ((path, found) for path, text in sources().items() for found in re.findall(pattern, text))


@cache
def topics() -> set[str]:
    return {topic.name for topic in all_topics()}


def stray_argument(command: click.Command, typed: str, words: list[str]) -> str:
    """Return the first word that Click's parser leaves over."""
    if isinstance(command, click.Group) or re.search("[{…]", typed):  # a value can be several words
        return ""
    context = click.Context(command, **command.context_settings)
    context.ignore_unknown_options = True
    try:
        _, left, _ = command.make_parser(context).parse_args(shlex.split(" ".join(words)))
    except click.BadOptionUsage:  # the text names an option, and leaves its value to the reader
        return ""
    return left[0] if left else ""


def complaint(typed: str) -> str:
    """Return the first word that the command would refuse, or an empty string."""
    typed = re.sub("{{.*?}}", "VALUE", typed)
    typed = re.sub(r"^primacy(?: -i \S+)?(?: --(?:next|old)-generation)?", "primacy", typed)
    program, *words = re.sub(r"^primacy ctl (?:--node \S+ )?(?!-)", "failoverctl ", typed).split()
    command: click.Command = failoverctl if program == "failoverctl" else primacy
    while isinstance(command, click.Group) and words and re.fullmatch("[a-z][a-z-]*", words[0]):
        if (inner := command.get_command(click.Context(command), words[0])) is None:
            return words[0]
        command, words = inner, words[1:]
    if isinstance(command, click.Group) and words and PLACEHOLDER.search(words[0]):
        return ""  # the command is known only at run time
    options = {name: option for option in command.params for name in (*option.opts, *option.secondary_opts)}
    expected = next((one for one in command.params if isinstance(one, click.Argument)), None)
    if stray := stray_argument(command, typed, words):
        return stray
    for word in words:
        if word.startswith("--") and word != "--help":
            if (expected := options.get(word.partition("=")[0])) is None:
                return word
        elif expected and not PLACEHOLDER.search(word):
            choices = topics() if command.name == "explain" else getattr(expected.type, "choices", [word])
            if word not in choices:
                return word
    return ""


@pytest.mark.parametrize(
    ("typed", "wrong"),
    [
        ("failoverctl region detach --partner-is-gone", ""),
        ("failoverctl region attack", "attack"),
        ("primacy ctl reinit db2 --single-copy", "--single-copy"),
        ("failoverctl config --mode sync", "sync"),
        ("failoverctl explain LeaseLost", "LeaseLost"),
        ("primacy rotate keys", "keys"),
        ("primacy doctor db2", "db2"),
        ("primacy config --mode quorum", "--mode"),
        ("primacy -i PARTNER_INVENTORY --next-generation stats", "stats"),
        ("primacy ctl --node db1 restore --in-place", "--in-place"),
    ],
)
def test_a_wrong_word_is_noticed(typed: str, wrong: str) -> None:
    assert complaint(typed) == wrong


def test_every_command_exists_with_its_options() -> None:
    commands = list(named(r"`((?:failoverctl|primacy) [^`]+)`"))

    assert len(commands) > 300
    assert [(path, typed) for path, typed in commands if complaint(typed)] == []


def messages() -> Iterator[tuple[str, str]]:
    """Yield each file's texts that people may be shown. Of docstrings, those are the errors' and the help."""
    for path, text in sources().items():
        if path.endswith(".toml"):
            yield path, text
        elif path.endswith(".yml"):
            yield path, " ".join(re.sub(r"(?m)^ *#.*", "", (ROOT / path).read_text()).split())
        else:
            nodes = list(ast.walk(ast.parse((ROOT / path).read_text())))
            docstrings = {one.value for one in nodes if isinstance(one, ast.Expr)}
            texts = (one for one in nodes if isinstance(one, ast.Constant) and one not in docstrings)
            yield from ((path, one.value) for one in texts if isinstance(one.value, str))
    yield from ((topic.name, topic.meaning) for topic in all_topics())
    yield from ((name, command.help or "") for name, command in failoverctl.commands.items())


def test_no_message_names_failoverctl_for_what_primacy_does() -> None:
    only_on_a_node = "--help|check-config|gate-table|upgrade|explain --snapshot"
    for_the_node = rf"(?:`|type:? |[Rr]un:? )failoverctl (?!{only_on_a_node})[^`]*"

    assert [(path, found) for path, text in messages() for found in re.findall(for_the_node, text)] == []


def test_no_message_leaves_the_cluster_or_the_node_to_its_prose() -> None:
    """The pasted command would address this cluster's primary."""
    cluster = r"`primacy (?!-i )[^`]+` (?:in the (?:partner|standby cluster)\b(?!')|there\b)"
    before = r"\b[Ii]n the (?:partner|standby cluster)\b[^.`']*, (?:run|see) `primacy (?!-i )[^`]+`"
    node = r"`primacy (?:(?!--node)[^`])+` on (?:this node|that node|each node|a standby|\{)"

    assert list(named(f"{cluster}|{before}|{node}")) == []


def test_every_playbook_exists() -> None:
    playbooks = [*named(r"ansible-playbook primacy\.primacy\.(\w+)"), *named(r"playbooks/([\w/]+)\.yml")]

    assert len(playbooks) > 30
    assert [one for one in playbooks if not (ROOT / f"playbooks/{one[1]}.yml").exists()] == []


def test_no_hint_names_a_playbook_by_its_file() -> None:
    """Only a checkout has the files. Write `primacy apply` or `ansible-playbook primacy.primacy.NAME`."""
    outside_comments = r'(?m)^(?! *""")[^#\n]*(?:playbooks/[\w{}]+\.yml|\b[Rr]un (?:its )?`?\w+\.yml).*'

    assert [
        line for path in sources() for line in re.findall(outside_comments, (ROOT / path).read_text())
    ] == []


def test_every_variable_to_pass_with_e_is_read() -> None:
    passed = r"[ `]-e ([a-z]+_\w+)="
    ansible = " ".join(text for path, text in sources().items() if path.endswith(".yml"))
    read = set(re.findall(r"\w+", re.sub(passed, " ", ansible)))

    assert [(path, name) for path, name in named(passed) if name not in read] == []
