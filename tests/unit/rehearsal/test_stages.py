"""The stages that people read while a cluster is built: few, in plain words, found by the roles that run."""

from __future__ import annotations

from pathlib import Path

import pytest

from rehearsal.demos import stages

ROOT = Path(__file__).parents[3]
# As ansible-playbook prints them while it runs site.yml, shortened.
HEADINGS = """\
Refuse an inventory that has secrets for hosts
Can all that people declared work?
preflight : Is the mode one that exists?
cluster_secrets : Make the SSH key pair
provision : Run the machines
Make the nodes' certificates
cluster_secrets : Make the node's key
Wait until the host answers
file_set : Validating arguments against arg spec 'main'
host_base : Install what every host needs
nat_instance : Install the tools
host_base : Install what every host needs
adopt : Is the host free of data and servers?
postgresql : Install PostgreSQL
failover_agent : Install the wheel
app_host : Install psql, pgbench and psycopg
Wait until the agents have made a cluster
postgresql : Make the roles and databases
failover_agent : Ask what the lease names
""".splitlines()


def told(headings: list[str]) -> list[str]:
    begun: list[str] = []
    for heading in headings:
        if stage := stages.begun_by(heading, begun):
            begun.append(stage)
    return begun


def test_a_playbook_is_told_in_stages_of_which_none_comes_back() -> None:
    assert told(HEADINGS) == ["check", "machines", "hosts", "postgresql", "agent", "client", "replication"]


def test_a_new_role_is_no_error_and_belongs_to_the_stage_before_it() -> None:
    assert stages.stage_of("connection_pool : Install PgBouncer") is None
    assert told([*HEADINGS[:12], "connection_pool : Install PgBouncer", *HEADINGS[12:]]) == told(HEADINGS)


def test_a_task_that_is_named_as_a_role_is_none() -> None:
    assert stages.stage_of("postgresql") is None


def test_the_order_is_the_playbook_s_own() -> None:
    assert told(["app_host : Install psql", "postgresql : Install PostgreSQL"]) == ["client", "postgresql"]


def test_every_role_and_play_that_names_a_stage_exists() -> None:
    """Else a renamed one would silently vanish from what people see."""
    plays = "\n".join(file.read_text() for file in (ROOT / "playbooks").glob("*.yml"))

    assert [role for role in stages.OF_ROLE if not (ROOT / "roles" / role / "tasks").is_dir()] == []
    assert [play for play in stages.OF_PLAY if f"- name: {play}\n  hosts:" not in plays] == []


@pytest.mark.parametrize("stage", ["image", "region", *stages.OF_PLAYBOOK])
def test_every_stage_is_a_few_words_that_fit_a_line_with_the_time_left(stage: str) -> None:
    line = f"  0:00  {stages.words(stage, 16, 3)} (about 10 min 50 s left)"

    assert len(line) <= 80
