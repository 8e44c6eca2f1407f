"""Records what a release's manual told people to type, and the names that their programs parse.

    python -m tests.unit.released.record COMMIT

It replaces the record of the release before. The tests read only the record, and need no Git history. A line
that the release's own parser refuses, such as a command that is only named, is printed and left out.
"""

from __future__ import annotations

import json
import os
import re
import shlex
import subprocess
import sys
import tempfile
import textwrap
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import yaml

HERE = Path(__file__).parent
ROOT = HERE.parents[2]
FENCED = re.compile(r"^ *```\w*\n(.*?)^ *```", re.MULTILINE | re.DOTALL)
INDENTED = re.compile(r"(?<=\n\n)(?: {4,}.*\n)+")
SPAN = re.compile(r"`([^`]+)`")
COMMAND = re.compile(r"(?:^|[\s(]|bin/)((?:primacy|failoverctl|ec2-lab|ansible-playbook) .*)")
EXTRA_VARIABLE = re.compile(r"(?:^|\s)(-e +['\"]?(?:\{\")?[a-z]+_.*)")
# A playbook's message, a Failure, or a row of the reference.
ERROR = re.compile(
    r"^ +([A-Z][a-z0-9]+(?:[A-Z][a-z0-9]*)+): .* .* |\"([A-Z][a-z0-9]+(?:[A-Z][a-z0-9]*)+): ", re.M
)
NOT_ERRORS = {"PostgreSQL", "DynamoDB", "PgBouncer", "CloudWatch", "TableName", "VolumeSize"}
# What a reader would put in place of the manual's placeholders.
EXAMPLES = {
    r"inventory/[A-Za-z-]+|my-inventory|\bINVENTORY\b|\b[A-Z]+_INVENTORY\b": "inventory",
    r"\b(vol|vpc|subnet|rtb|sg|ami|i)-\w*…": r"\1-0123456789abcdef0",
    r"\\\|": "|",  # escaped in a table
    r"\[(\w[\w-]*)\|[\w|-]+\]": r"\1",  # the first of several choices
    r"\{(\w[\w-]*)\|[\w|-]+\}": r"\1",
    r"--to-version [A-Z]+": "--to-version 18",
    r"\b(NODE|HOST)\b": "db2",
    r"remove_hosts=…": "remove_hosts=db3",
    r"https://ID\.": "https://a1b2c3.",
    r"\bPORT\b": "5432",
    r"\b(RATE|SHARE)\b": "0.5",
    r"\b(CLUSTER|OLD|NEW|NAME)\b": "shop",
    r"\b(N|SECONDS)\b": "2",
}


def code(page: str) -> Iterator[str]:
    """Yield the page's blocks and spans of code."""
    prose = FENCED.sub("", page)
    for block in (*FENCED.findall(page), *INDENTED.findall(prose)):
        yield textwrap.dedent(block)
    for span in SPAN.findall(prose):
        yield " ".join(span.split())


def with_examples(text: str) -> str:
    for placeholder, example in EXAMPLES.items():
        text = re.sub(placeholder, example, text)
    return text


def words_of(line: str) -> list[str]:
    """Split a line as a shell would, up to a comment, a pipe, or an explanation in the next column."""
    line = re.split(r"\s{3,}(?!\s*[-\[])|\s#|\s[|;&>]|\)\"?(?: |$)", line)[0]
    line = re.sub(r"\[(-[^\]]*)\]", r"\1", line)  # optional options
    try:
        return shlex.split(line)
    except ValueError:
        return []


def command_lines(pieces: list[str]) -> Iterator[list[str]]:
    """Yield the command lines. A `-e` that stands alone is given to site.yml."""
    for piece in pieces:
        for line in re.sub(r"\s*\\\n\s*", " ", with_examples(piece)).splitlines():
            if command := COMMAND.search(line):
                yield words_of(command[1])
            elif variable := EXTRA_VARIABLE.search(line):
                yield words_of(f"ansible-playbook playbooks/site.yml {variable[1]}")


def names_a_playbook(words: list[str]) -> bool:
    """False for prose, and for the placeholder playbooks/NAME.yml."""
    return any(re.fullmatch(r"(playbooks/|primacy\.primacy\.)(?!shop)\w+(\.yml)?", word) for word in words)


def variables(pieces: list[str], known: set[str]) -> Iterator[dict[str, Any]]:
    """Yield the examples of inventory variables."""
    for piece in pieces:
        try:
            example = yaml.safe_load(with_examples(piece))
        except yaml.YAMLError:
            continue
        if not isinstance(example, dict):
            continue
        example = example.get("all", {}).get("vars", example) if "all" in example else example
        if settings := {name: value for name, value in example.items() if name in known}:
            yield settings


def known_variables(release: Path) -> set[str]:
    files = [*release.glob("roles/**/*.yml"), *release.glob("playbooks/*.yml")]
    prefixes = "|".join(["primacy", "ha", *(role.name for role in release.glob("roles/*"))])
    return {name for file in files for name in re.findall(rf"\b(?:{prefixes})_\w+", file.read_text())}


def reference(release: Path, page: str) -> set[str]:
    """Return the names on a page of the reference."""
    return {row for row in rows_of(release, page) if re.fullmatch(r"[\w-]+", row)}


def error_names(release: Path) -> set[str]:
    files = [*release.glob("roles/*/tasks/*.yml"), *release.glob("playbooks/*.yml")]
    files += release.glob("src/primacy*/**/*.py")
    in_messages = {"".join(groups) for file in files for groups in ERROR.findall(file.read_text())}
    return (in_messages | reference(release, "errors")) - NOT_ERRORS


def ask(release: Path, lines: list[list[str]]) -> dict[str, Any]:
    """Run interfaces.py with the release's code."""
    own = [str(release / part) for part in ("src", "tools", ".")]
    path = os.pathsep.join(
        [*own, os.environ.get("PYTHONPATH", "")]
    )  # for libraries that only a release needs
    done = subprocess.run(
        (sys.executable, "-P", HERE / "interfaces.py"),
        input=json.dumps(lines),
        cwd=release,
        env=os.environ | {"PYTHONPATH": path},
        stdout=subprocess.PIPE,
        text=True,
        check=True,
    )
    return dict(json.loads(done.stdout))


def record(release: Path) -> dict[str, list[Any]]:
    pages = sorted([release / "README.md", *release.glob("docs/**/*.md")])
    pieces = [piece for page in pages for piece in code(page.read_text())]
    lines = [words for words in command_lines(pieces) if words]
    example = (release / "inventory/example/group_vars/all/cluster.yml").read_text()

    answer = ask(release, lines)
    for line, why in answer["refused"].items():
        print(f"left out: {line}: {why}")
    playbook_runs = [words for words in lines if words[0] == "ansible-playbook" and names_a_playbook(words)]
    return {
        "commands": [shlex.join(words) for words in answer["commands"]],
        "options": answer["options"],
        "playbook_runs": [shlex.join(words) for words in playbook_runs],
        "playbooks": [path.name for path in release.glob("playbooks/*.yml")],
        "inventory": [yaml.safe_load(example)],
        "variables": list(variables(pieces, known_variables(release))),
        "settings": list(reference(release, "settings")),
        "errors": list(error_names(release)),
        "metrics": list(reference(release, "metrics")),
        "alerts": list(reference(release, "alerts")),
        "status": answer["status"],
        "roles": [path.name for path in release.glob("roles/*")],
        "agent_states": list(reference(release, "agent-states")),
    }


def rows_of(release: Path, page: str) -> list[str]:
    """Return the names in the headings and first columns of a page. The commands have several pages."""
    text = "".join(path.read_text() for path in release.glob(f"docs/reference/*{page}.md"))
    return re.findall(r"^(?:\||#+) \[?`([^`-][^`]*)`", text, re.MULTILINE)


def main(commit: str) -> None:
    with tempfile.TemporaryDirectory() as directory:
        archive = subprocess.check_output(("git", "archive", commit), cwd=ROOT)
        subprocess.run(("tar", "-xC", directory), input=archive, check=True)
        found = record(Path(directory))

    for earlier in HERE.glob("*-manual.json"):
        earlier.unlink()

    sections = []
    for kind, entries in found.items():
        unique = sorted({json.dumps(entry, ensure_ascii=False, default=str) for entry in entries})
        sections.append(f' "{kind}": [\n  ' + ",\n  ".join(unique) + "\n ]")
    (HERE / f"{commit}-manual.json").write_text("{\n" + ",\n".join(sections) + "\n}\n")


if __name__ == "__main__":
    main(sys.argv[1])
