"""The stages of a cluster's build, which are derived from the roles that run."""

from __future__ import annotations

from pathlib import Path

import pytest

from rehearsal.demos import stages

ROOT = Path(__file__).parents[3]
# As ansible-playbook prints them while it runs site.yml, shortened.
HEADINGS = """\
Check the inventory
preflight : Check the mode
cluster_secrets : Create the SSH key pair
provision : Launch the instances
cluster_secrets : Create the node's key
Wait for SSH
file_set : Validating arguments against arg spec 'main'
host_base : Install the base packages
nat_instance : Install the tools
host_base : Install the base packages
app_host : Start installing the clients
adopt : Check for existing data
postgresql : Install PostgreSQL
failover_agent : Install the wheel
app_host : Install psql, pgbench and psycopg
file_set : Write the service file
Wait for the cluster
failover_agent : Wait for a healthy cluster
postgresql : Create the roles and databases
failover_agent : Read the mode
""".splitlines()


def told(headings: list[str]) -> list[str]:
    begun: list[str] = []
    tracker = stages.Tracker()
    for heading in headings:
        if stage := tracker.begun_by(heading, begun):
            begun.append(stage)
    return begun


def test_a_playbook_is_reported_in_stages_of_which_none_repeats() -> None:
    assert told(HEADINGS) == ["check", "machines", "hosts", "client", "postgresql", "agent", "replication"]


def test_a_new_role_is_no_error_and_belongs_to_the_stage_before_it() -> None:
    assert told(["connection_pool : Install PgBouncer"]) == []
    assert told([*HEADINGS[:12], "connection_pool : Install PgBouncer", *HEADINGS[12:]]) == told(HEADINGS)


def test_a_task_that_is_named_as_a_role_is_none() -> None:
    assert told(["postgresql"]) == []


def test_the_order_is_the_playbook_s_own() -> None:
    assert told(["app_host : Install psql", "postgresql : Install PostgreSQL"]) == ["client", "postgresql"]


def test_every_role_that_names_a_stage_exists() -> None:
    """A renamed role would silently drop its stage from the progress report."""
    assert [role for role in stages.OF_ROLE if not (ROOT / "roles" / role / "tasks").is_dir()] == []


@pytest.mark.parametrize("stage", ["image", "region", *stages.OF_PLAYBOOK])
def test_every_stage_is_a_few_words_that_fit_a_line_with_the_time_left(stage: str) -> None:
    line = f"  0:00  {stages.words(stage, 16, 3)} (about 10 min 50 s left)"

    assert len(line) <= 80
