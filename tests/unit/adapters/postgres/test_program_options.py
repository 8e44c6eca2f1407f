"""PostgreSQL's own programs are given no option that their version does not know: they would not run."""

from __future__ import annotations

from dataclasses import replace

import pytest
from tests.support.postgres_plan import PLAN


@pytest.mark.parametrize(
    ("version", "told"), [(13, ()), (14, ()), (15, ("--config-file=/etc/postgresql.conf",))]
)
def test_pg_rewind_gets_the_configuration_file_in_versions_that_accept_it(
    version: int, told: tuple[str, ...]
) -> None:
    assert replace(PLAN, version=version).rewind_option == told


@pytest.mark.parametrize(("version", "told"), [(16, ()), (17, ("--sync-method=syncfs",))])
def test_whole_file_systems_are_synced_since_the_programs_can(version: int, told: tuple[str, ...]) -> None:
    assert replace(PLAN, version=version).sync_option == told
