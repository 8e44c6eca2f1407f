"""Check mode, and so `primacy plan`, skips no task of site.yml that changes something, unless it says why.

Method: follows site.yml through its imports and includes, without running it.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import cache
from pathlib import Path
from typing import Any

import pytest
from tests.unit.roles.test_every_playbook import DIRECTORY, plays, read

ROLES = DIRECTORY.parent / "roles"
READING = re.compile(
    r"assert|debug|report|fail|meta|set_fact|setup|slurp|stat|uri|group_by|add_host|async_status"
    r"|wait_for_\w+|\w+_info|probe|read_variables|restore_parts"
)
FILE_SET = "primacy.primacy.file_set"
WITHOUT_CHECK_MODE = {"command", "shell", "script", "controller", "host_program", "fetch"}
KEYWORDS = re.compile(r"name|when|vars|register|loop\w*|\w+_when|until|delegate_to|become|no_log|notify")
OF_OTHER_PLAYBOOKS = ("prove_backup", "remove", "restore", "upgrade")
# A file or role whose name is a template: all that it can be.
CHOICES = {
    "{{ primacy_pooler }}": ["pgpool", "pgbouncer"],
    "{{ pgpool__watch_tasks }}": ["main"],
    "{{ balancer_step }}": ["store", "publish"],
    "{{ rolling_role }}": ["failover_agent"],
    "{{ rolling_tasks }}": ["restart"],
}

# The tasks, blocks and includes that keep check mode from a change, by why the plan misses nothing.
REASONS = {
    "it only follows a change that the plan lists": [
        "app_host: Apply the TCP retransmission limit",
        "backup: Stop watching for a new term",
        "failover_agent: Have the units of 0.4.0 start primacy-node",
        "failover_agent: Install the release next to the current one",
        "failover_agent: Restart a running migration with the new release or unit",
        "host_base: Apply the changed host settings",
        "nat_instance: Apply the forwarding settings",
        "nat_instance: Load the NAT rules",
        "pacemaker: Reload Corosync",
        "postgresql: Give the files of a kept data volume to this host's postgres user",
        "pgbouncer: Reload or restart PgBouncer",
        "pgpool: Reload or restart pgpool",
        "playbooks: Record and publish its name",
        "playbooks: Reset pg_stat_statements once, if it has kept statements with their passwords",
        "postgresql: Apply the memory limits, and verify the server",
        "postgresql: Reload PostgreSQL if it is running",
        "postgresql: Remove unused LDAP bind passwords",
        "postgresql: Stop the LDAP sync",
        "unit_set: Stop {{ unit_set_name }}",
    ],
    "it is skipped only if it needs something that the plan lists as new": [
        "cluster_secrets: Issue certificates that are missing, expire soon or are outdated",
        "exporters: Install the exporters' certificate and key",
        "failover_agent: Set up the agent",
        "monitor: Install the monitor's certificate and key, and the targets of events",
        "pacemaker: Configure the cluster",
        "pacemaker: Enable and start Corosync and Pacemaker",
        "pacemaker: Enable and start corosync-qdevice",
        "pacemaker: Enable and start corosync-qnetd",
        "pacemaker: Hold the packages, because an upgrade would restart them",
        "pacemaker: Install the Corosync key",
        "pgbouncer: Install the CA certificate, the host certificate and its key",
        "pgpool: Install the CA certificate, the host certificate and its key",
        "postgresql: Give the postgres user ownership of the data volume",
        "postgresql: Install the CA certificate, and the certificates and keys of PostgreSQL and replication",
        "postgresql: Mount the data volume now and at every boot",
        "postgresql: Start the timer of the LDAP sync",
    ],
    "another task reports it in check mode": [
        "failover_agent: Restart the agent if its files have changed",
        "failover_agent: Switch the replication mode",
        "playbooks: Require certificates for replication",
        "playbooks: Run the step unless this node is the primary",
        "postgresql: Generate the locales",
        "postgresql: Hold the PostgreSQL packages",
        "scaling: End the drain of an abandoned shrink",
    ],
    "it belongs to the first run of a cluster or a host, which the plan lists as a whole": [
        "adopt: Move the adopted data into place",
        "adopt: Remove the helper units of remove.yml, which the agent replaces",
        "adopt: Take over the data directory",
        "cluster_secrets: Create the CA certificate",
        "failover_agent: Adopt the data before the agent receives the bootstrap token",
        "pacemaker: Create the quorum device's CA and the client certificate",
        "pacemaker: Import the client certificate for the quorum device",
        "playbooks: Hand failover control to Pacemaker",
        "playbooks: Lock a new cluster before anything else is created",
        "playbooks: Restore the data of another cluster",
    ],
    "it leaves nothing behind": [
        "playbooks: Check that the writer endpoint reaches a primary, or that a standby cluster serves reads",
        "playbooks: Connect through the writer's DNS name",
        "playbooks: Connect to each of them",
        "playbooks: Let the autoscaler stop the replicas that the load does not need",
        "playbooks: Reach the primary through the writer's load balancer",
        "playbooks: Read through the load balancer",
        "playbooks: Start the read replicas",
        "postgresql: Test the new settings on a temporary server",
        "provision: Finish the Instance Connect Endpoint",
    ],
    "it only records the run": [
        "primacy: Record the inventory and the release as applied",
        "primacy: Record which hosts are behind",
    ],
    "a timer that the plan compares does the same": [
        "rotation: Start rotating passwords",
    ],
    "the manual names it as a limit of the plan": [
        "pacemaker: Limit the log file of a Pacemaker that started with one",
        "playbooks: Attach a partner that is still empty",
    ],
}

Task = dict[str, Any]


@dataclass(frozen=True)
class Place:
    """Where a task is, and what it inherits."""

    role: str
    directory: Path
    skipped_by: str = ""  # the outermost task that check mode never runs
    limited_by: tuple[str, ...] = ()  # the tasks that it runs only under a further condition

    def label(self, task: Task) -> str:
        return f"{self.role or 'playbooks'}: {task['name']}"


def module_of(task: Task) -> tuple[str, Any]:
    key = next((key for key in task if "." in key), None)
    key = key or next(key for key in task if not KEYWORDS.fullmatch(key))
    return key.rpartition(".")[2], task[key]


def choices(name: str) -> list[str]:
    if "{{" not in name:
        return [name]
    return CHOICES.get(name) or re.findall(r"(?:{{|else) '([\w.]+)'", name)


def entered(task: Task, outer: Place) -> Place:
    condition = str(task.get("when", ""))
    if outer.skipped_by or not re.search(r"not \(?ansible_check_mode", condition):
        return outer
    if re.search(r"not \(ansible_check_mode|ansible_check_mode or", condition):
        return replace(outer, limited_by=(*outer.limited_by, outer.label(task)))
    return replace(outer, skipped_by=outer.label(task))


def lacks_check_mode(task: Task) -> bool:
    module, arguments = module_of(task)
    has_a_test = isinstance(arguments, dict) and bool({"creates", "removes"} & set(arguments))
    return module in WITHOUT_CHECK_MODE and task.get("check_mode") is not False and not has_a_test


def drops_its_units(task: Task) -> bool:
    return "ansible_check_mode" in str(task.get(FILE_SET, {}).get("units"))


def skipped_in_role(role: str, file: str, outer: Place) -> Iterator[str]:
    place = replace(outer, role=role, directory=ROLES / role / "tasks")
    for path in (place.directory / f"{file}.yml", ROLES / role / "handlers/main.yml"):
        if path.exists():
            yield from skipped(read(path) or [], place)


def skipped(tasks: list[Task], outer: Place) -> Iterator[str]:
    """Yield the task, block or include that keeps check mode from each task that changes something."""
    for task in tasks:
        if task.get("when") is False:
            continue
        place = entered(task, outer)
        if "block" in task:
            yield from skipped([*task["block"], *task.get("rescue", ()), *task.get("always", ())], place)
        else:
            yield from skipped_by_module(task, place)


def skipped_by_module(task: Task, place: Place) -> Iterator[str]:
    module, arguments = module_of(task)
    if module in ("include_tasks", "import_tasks"):
        for file in choices(arguments if isinstance(arguments, str) else arguments["file"]):
            yield from skipped(read(place.directory / f"{file.removesuffix('.yml')}.yml"), place)
    elif module in ("include_role", "import_role"):
        for role in choices(arguments["name"]):
            for file in choices(arguments.get("tasks_from", "main")):
                yield from skipped_in_role(role, file, place)
    elif READING.fullmatch(module) or task.get("changed_when") is False:
        return
    elif place.skipped_by:
        yield place.skipped_by
    elif lacks_check_mode(task) or drops_its_units(task):
        yield place.label(task)
    else:
        yield from place.limited_by


@cache
def skipped_in_site() -> frozenset[str]:
    found: set[str] = set()
    for play in plays(DIRECTORY / "site.yml", {}):
        if "_last" in play.body["hosts"]:  # only a real run of the play before it fills this group
            continue
        directory = DIRECTORY if (DIRECTORY / play.file).exists() else DIRECTORY / "internal"
        found.update(skipped([*play.tasks(), *play.body.get("post_tasks", ())], Place("", directory)))
    return frozenset(found)


def test_a_change_that_check_mode_skips_has_a_reason() -> None:
    explained = {task for tasks in REASONS.values() for task in tasks}

    assert sorted(skipped_in_site() - explained) == [], "let it run in check mode, or add it to REASONS"


def test_every_reason_is_for_a_task_that_check_mode_skips() -> None:
    assert [task for tasks in REASONS.values() for task in tasks if task not in skipped_in_site()] == []


def test_a_task_that_hides_its_files_registers_them_for_the_plan() -> None:
    def unregistered(tasks: list[Task]) -> Iterator[str]:
        for task in tasks:
            yield from unregistered(task.get("block", []))
            if FILE_SET in task and task.get("no_log") and "register" not in task:
                yield task["name"]

    files = [file for file in ROLES.glob("*/tasks/*.yml") if file.parts[-3] not in OF_OTHER_PLAYBOOKS]

    assert [name for file in files for name in unregistered(read(file) or [])] == []


@pytest.mark.parametrize(
    ("task", "is_found"),
    [
        ({"ansible.builtin.command": "touch x"}, True),
        ({"ansible.builtin.command": "touch x", "check_mode": False}, False),
        ({"ansible.builtin.command": "ls", "changed_when": False}, False),
        ({"ansible.builtin.apt": {"name": "x"}}, False),
        ({"ansible.builtin.apt": {"name": "x"}, "when": ["x", "not ansible_check_mode"]}, True),
        ({"block": [{"name": "Inner", "ansible.builtin.apt": {}}], "when": "not ansible_check_mode"}, True),
        ({"ansible.builtin.apt": {"name": "x"}, "when": "not (ansible_check_mode and is_new)"}, True),
        ({FILE_SET: {"units": "{{ [] if ansible_check_mode else units }}"}}, True),
    ],
)
def test_each_way_to_skip_a_change_is_found(task: Task, is_found: bool) -> None:
    found = skipped([{"name": "Task", **task}], Place("role", ROLES))

    assert list(found) == ["role: Task"] * is_found
