"""A member's job is read from its own field, and only for an older agent from its progress."""

import pytest

from primacy.common.cluster_status import job_of


@pytest.mark.parametrize(("job", "state"), [("clone", "42 % copied"), ("", "clone of a state")])
def test_the_field_decides_whatever_the_state_says(job: str, state: str) -> None:
    assert job_of({"job": job, "state": state}) == job


@pytest.mark.parametrize(
    ("state", "job"),
    [
        ("clone", "clone"),
        ("clone from the backup 42 %", "clone"),
        ("rewind: recovering", "rewind"),
        ("initdb", "initdb"),
        ("start", "start"),
        ("starting", ""),
        ("not streaming", ""),
        ("no answer from PostgreSQL", ""),
    ],
)
def test_an_older_agent_names_its_job_in_its_state(state: str, job: str) -> None:
    assert job_of({"state": state}) == job
