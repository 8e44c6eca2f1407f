"""Readers of the status use only its fields."""

import re
from typing import is_typeddict

import pytest
from tests.runner.features import ROOT

from primacy_base.common import cluster_status
from primacy_base.common.cluster_status import job_of

OPTIONAL_READ = re.compile(r"""\b(?:status|cluster|member|m|partner|lease)\.get\(["'](\w+)""")


@pytest.mark.parametrize(("job", "state"), [("clone", "42 % copied"), ("", "clone of a state")])
def test_the_field_decides_whatever_the_state_says(job: str, state: str) -> None:
    assert job_of({"job": job, "state": state}) == job


def test_every_key_that_is_read_with_get_is_a_field() -> None:
    """mypy refuses `member["leadr"]`, but accepts `if member.get("leadr")`."""
    types = filter(is_typeddict, vars(cluster_status).values())
    fields = {name for one in types for name in one.__annotations__}
    sources = {path: path.read_text() for path in ROOT.glob("src/primacy*/**/*.py")}
    readers = {path: text for path, text in sources.items() if "common.cluster_status" in text}

    read = {(path.name, key) for path, text in readers.items() for key in OPTIONAL_READ.findall(text)}

    assert ("decision.py", "needs_bytes") in read
    assert {(file, key) for file, key in read if key not in fields} == set()
