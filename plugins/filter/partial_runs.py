"""Filters that keep the first checks in a run whose options leave out hosts or tasks.

No task can do this, because the same options would skip it. Ansible always evaluates a play's hosts and name.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping, Sequence
from functools import cache
from typing import Any

from ansible import context
from ansible.errors import AnsibleError
from ansible.inventory.manager import InventoryManager
from ansible.parsing.dataloader import DataLoader
from ansible_collections.primacy.primacy.plugins.action import playbook_lock
from ansible_collections.primacy.primacy.plugins.filter.inventory import identity_problems
from ansible_collections.primacy.primacy.src.primacy_base.inventory import defaults, derived

CONTROLLER = "localhost"
RUNS_NOTHING = ("syntax", "listhosts", "listtasks", "listtags")


def controller_host(groups: Mapping[str, Sequence[str]], may_skip: bool = False) -> str:
    """Return the host of the plays that check and prepare a run: localhost, unless --limit excludes it.

    Then the first host within the limit lends its name to these plays, and keeps their facts. They still run
    on the controller (playbooks/internal/vars/controller.yml).
    """
    limit = context.CLIARGS.get("subset")
    if may_skip or not limit:
        return CONTROLLER
    return _first_within(limit, tuple((group, tuple(hosts)) for group, hosts in groups.items()))


@cache
def _first_within(limit: str, groups: tuple[tuple[str, tuple[str, ...]], ...]) -> str:
    inventory = InventoryManager(DataLoader(), parse=False)
    for group, hosts in groups:
        inventory.add_group(group)
        for host in hosts:
            inventory.add_host(host, group)

    inventory.subset(limit)
    names = sorted(host.name for host in inventory.get_hosts(f"{CONTROLLER}:all"))
    return CONTROLLER if CONTROLLER in names or not names else str(names[0])


def guarded(
    play_name: str, hostvars: Mapping[str, Any], lock: Mapping[str, Any], may_skip: bool = False
) -> str:
    """Return a play's name, after doing what --start-at-task or --skip-tags keeps the first tasks from doing.

    It refuses another cluster's instances or secrets. Unless `lock` is empty, it has the options with which
    the playbook lock is taken. Ansible has no `hostvars` until a play has run, so this cannot name the first.
    """
    options = context.CLIARGS
    skips_tasks = options.get("start_at_task") or options.get("skip_tags")
    if may_skip or not skips_tasks or any(options.get(name) for name in RUNS_NOTHING):
        return play_name

    if problems := identity_problems(hostvars):
        raise AnsibleError("\n".join([*problems, "Nothing was changed."]))
    if lock and options.get("start_at_task"):
        _take_lock(hostvars, lock)
    return play_name


def _take_lock(hostvars: Mapping[str, Any], options: Mapping[str, Any]) -> None:
    controller = hostvars[CONTROLLER]
    nodes = controller["groups"].get("db")
    request = {
        "region": controller["primacy_region"],
        "cluster": controller["primacy_cluster"],
        "table": controller.get("primacy_store_table") or defaults.literals()["primacy_store_table"],
        "generation": derived.generation_of(hostvars[nodes[0]]) if nodes else 1,
    }
    result = playbook_lock.hold({**request, **options}, os.getpid())
    if result.get("failed"):
        raise AnsibleError(result["msg"])


class FilterModule:
    """Ansible's entry point for these filters."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        return {"controller_host": controller_host, "guarded": guarded}
