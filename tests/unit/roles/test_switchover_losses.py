"""Every playbook that switches over names what that loses. Slots and unlogged rows need consent."""

from __future__ import annotations

import pytest
from tests.support.agents import Agents, refusal
from tests.support.plays import Play

from primacy_base.hosts import service

NODES = ("db1", "db2", "db3")


def standbys(**lost):
    return [{"name": name, "lost_logical_slots": slots} for name, slots in lost.items()]


def consent(checked, members=(), **extra):
    agents = Agents(NODES, changes={"members": members}, answers={"dry-run": [checked or refusal()]})
    found = {node: {"update__found": {"primary": node == "db1", "due": True, "lower": []}} for node in NODES}
    play = Play(
        {"db": NODES, "up": NODES},
        {"primacy_node_count": 3},
        {"service": agents.module(service.run_step)},
        extra=extra,
        host_variables=found,
    )
    return play.run_role("update", "consent", hosts="db")


@pytest.mark.guard
@pytest.mark.parametrize(
    ("target", "error"), [("db2", "LogicalSlotsLost"), ("db3", ""), ("", "LogicalSlotsLost")]
)
def test_an_update_is_refused_unless_its_successor_has_the_slots(target, error):
    assert consent({"target": target, "standbys": standbys(db2=["cdc"], db3=[])}).error == error


@pytest.mark.guard
def test_without_a_dry_run_the_status_decides():
    assert consent(None, standbys(db2=["cdc"])).error == "LogicalSlotsLost"


@pytest.mark.guard
@pytest.mark.parametrize(
    ("found", "extra", "error"),
    [
        ({"unlogged_tables": []}, {}, ""),
        ({"unlogged_tables": ["shop.public.carts"]}, {}, "UnloggedRowsLost"),
        ({"unlogged_tables": ["shop.public.carts"]}, {"update_lose_logical_slots": True}, "UnloggedRowsLost"),
        ({"unlogged_tables": ["shop.public.carts"]}, {"primacy_lose_unlogged_rows": True}, ""),
        ({"unlogged_tables": [], "unlogged_unknown": "1 database is silent"}, {}, "UnloggedRowsLost"),
    ],
)
def test_an_update_is_refused_while_unlogged_tables_may_have_rows(found, extra, error):
    assert consent({"target": "db2", "standbys": standbys(db2=[])} | found, **extra).error == error


def test_with_consent_the_slots_and_unlogged_tables_are_named():
    checked = {"target": "db2", "standbys": standbys(db2=["cdc"]), "unlogged_tables": ["shop.public.carts"]}

    play = consent(checked, update_lose_logical_slots=True, update_lose_unlogged_rows=True)

    said = str([call.arg("msg") for call in play.called("debug")])
    assert (play.error, "cdc" in said, "shop.public.carts" in said) == ("", True, True)


def lacking_a_slot(modules=None, variables=None, **extra):
    agents = Agents(NODES, answers={"dry-run": [{"target": "db2", "standbys": standbys(db2=["cdc"])}]})
    modules = {"service": agents.module(service.run_step), **(modules or {})}
    return Play(
        {"db": NODES, "up": NODES}, {"primacy_node_count": 3, **(variables or {})}, modules, extra=extra
    )


@pytest.mark.guard
@pytest.mark.parametrize(
    ("extra", "error"), [({}, "LogicalSlotsLost"), ({"update_lose_logical_slots": "true"}, "")]
)
def test_the_check_of_every_playbook_refuses_to_lose_a_slot(extra, error):
    assert lacking_a_slot(**extra).run_role("rolling", "losses", hosts="db").error == error


@pytest.mark.guard
@pytest.mark.parametrize(
    ("archive_mode", "is_wanted", "error"),
    [
        ("off", True, "LogicalSlotsLost"),
        ("on", False, "LogicalSlotsLost"),
        ("on", True, ""),
        ("off", False, ""),
    ],
)
def test_backups_are_not_switched_if_the_restart_would_lose_a_slot(archive_mode, is_wanted, error):
    commands = {"primacy_backup_commands": {"archive": "push"} if is_wanted else {}}
    play = lacking_a_slot({"command": {"stdout": archive_mode}}, commands)

    assert play.run_role("backup", "losses", hosts="db").error == error
