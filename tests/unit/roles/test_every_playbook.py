"""Every playbook begins with the guard, takes the lock before it changes anything, and finishes once."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cache
from itertools import pairwise
from pathlib import Path
from typing import Any

import pytest
import yaml
from jinja2 import Environment

DIRECTORY = Path(__file__).parents[3] / "playbooks"
PUBLIC = sorted(DIRECTORY.glob("*.yml"))
OF_MIGRATE = sorted(DIRECTORY.glob("internal/generation_*.yml"))
WITHOUT_LOCK = {
    "generation_check.yml": "only reads",
    "pgpool_container.yml": "has no cluster, and no lease table",
    "pgpool_rds.yml": "has no cluster, and no lease table",
    "access.yml": "must work while a playbook that waits for lost hosts holds the lock",
    "verify_account.yml": "has no cluster, and no lease table",
    "prove_backup.yml": "works on an instance of its own, for hours, and must not hold up a repair",
}
HARMLESS = {"ansible.builtin.assert", "ansible.builtin.set_fact"}
GUARD = "stop_if_lost.yml"
PART = "part.yml"
IF_DUE = " | primacy.primacy.if_due }}"

every = pytest.mark.parametrize("playbook", PUBLIC + OF_MIGRATE, ids=lambda path: path.name)


@dataclass(frozen=True)
class Play:
    file: str
    body: dict[str, Any]
    given: dict[str, Any]  # by the imports that lead to it
    conditions: tuple[str, ...]

    def tasks(self) -> list[dict[str, Any]]:
        roles = [{"ansible.builtin.import_role": {"name": one["role"]}} for one in self.body.get("roles", ())]
        listed = [*self.body.get("pre_tasks", ()), *roles, *self.body.get("tasks", ())]
        return [task for task in listed if task.get("when") is not False]

    def hosts(self) -> str:
        """The pattern, or the template that gives it, while the play's part is due."""
        written = self.body["hosts"].replace(IF_DUE, " }}")
        return re.sub(r"^{{ '([^']*)' }}$", r"\1", written)

    def borrows_a_host(self) -> bool:
        return "controller_host" in self.body["hosts"]

    def is_on_the_controller(self) -> bool:
        return self.hosts() == "localhost" or self.borrows_a_host()

    def is_harmless(self) -> bool:
        if self.file == PART:
            return "site__is_whole" not in self.given  # or it has no hosts
        return self.is_on_the_controller() and all(HARMLESS & set(task) for task in self.tasks())


@cache
def read(path: Path) -> Any:
    return yaml.load(path.read_text(), yaml.CSafeLoader)


def plays(path: Path, given: dict[str, Any], conditions: tuple[str, ...] = ()) -> Iterator[Play]:
    """The plays in the order of a run. As in Ansible, the outermost import's variables win."""
    for entry in read(path):
        if imported := entry.get("ansible.builtin.import_playbook"):
            when = (entry["when"],) if "when" in entry else ()
            yield from plays(path.parent / imported, entry.get("vars", {}) | given, conditions + when)
        else:
            yield Play(path.name, entry, given, conditions)


def first_play(playbook: Path) -> Play:
    return next(play for play in plays(playbook, {}) if not play.is_harmless())


@every
def test_a_playbook_checks_the_cluster_before_anything_else(playbook: Path) -> None:
    first = first_play(playbook)

    assert first.file == "check_values.yml"
    assert set(first.conditions) <= {"not playbook_is_imported | default(false)"}


@every
def test_a_playbook_takes_the_lock_at_once_unless_it_is_exempt(playbook: Path) -> None:
    if playbook.name in WITHOUT_LOCK:
        assert not any(play.given.get("check_takes_lock") for play in plays(playbook, {}))
    else:
        assert first_play(playbook).given.get("check_takes_lock") is True


@pytest.mark.parametrize(
    "playbook",
    [path for path in PUBLIC + OF_MIGRATE if path.name != "generation_check.yml"],
    ids=lambda path: path.name,
)
def test_only_the_last_play_releases_the_lock_and_repeats_the_warnings(playbook: Path) -> None:
    found = list(plays(playbook, {}))

    ends = [p for p in found if p.file == "finish.yml" and not p.given.get("playbook_is_imported")]

    assert [(end is found[-1], end.conditions) for end in ends] == [(True, ())]


@every
def test_a_play_that_borrows_a_hosts_name_still_runs_on_the_controller(playbook: Path) -> None:
    borrowing = [play for play in plays(playbook, {}) if play.borrows_a_host()]

    assert {Path(play.body["vars_files"][0]).name for play in borrowing} == {"controller.yml"}


def test_every_exemption_from_the_lock_names_an_existing_playbook() -> None:
    assert set(WITHOUT_LOCK) <= {path.name for path in PUBLIC + OF_MIGRATE}


def role_of(task: dict[str, Any]) -> dict[str, Any]:
    return task.get("ansible.builtin.import_role") or task.get("ansible.builtin.include_role") or {}


def only_prepares(task: dict[str, Any]) -> bool:
    """Whether the task is a check, or loads a role's variables through a file without tasks."""
    role = role_of(task)
    if role.get("tasks_from") == "variables":
        return not read(DIRECTORY.parent / "roles" / role["name"] / "tasks/variables.yml")
    return role.get("name") == "preflight" or bool(HARMLESS & set(task))


@pytest.mark.parametrize(
    "playbook",
    [
        path
        for path in PUBLIC + OF_MIGRATE
        if any(play.file in ("provision.yml", "move_secrets.yml") for play in plays(path, {}))
    ],
    ids=lambda path: path.name,
)
def test_a_provisioning_playbook_checks_ownership_before_it_changes_anything(playbook: Path) -> None:
    reading = ("check_values.yml", "check_inventory.yml", "fetch_secrets.yml", PART)
    first, task = next(
        (play, task)
        for play in plays(playbook, {})
        if not (play.is_harmless() or play.file in reading or play.body.get("tags") == "plan")
        for task in play.tasks()
        if not only_prepares(task)
    )

    assert role_of(task).get("name") == "ownership"
    assert all(first.given.get(condition.split()[0]) for condition in first.conditions)


def is_guarded(play: Play, following: Play | None) -> bool:
    """Whether nothing runs after `play` has lost a host. internal/stop_if_lost.yml says why it could."""
    if "serial" in play.body and "tasks/stop_if_lost.yml" not in str(play.tasks()[0]):
        return False
    if following is None or not set(following.conditions) <= set(play.conditions):
        return False
    if following.file == GUARD:
        return True
    all_have_failed = play.body.get("any_errors_fatal") and "serial" not in play.body
    return following.hosts() == play.hosts() and (all_have_failed or "serial" in following.body)


@every
def test_no_play_follows_the_loss_of_a_host(playbook: Path) -> None:
    """The probe loses no host. A part ends with the guard, because the next one may be left out."""
    unguarded = [
        f"{play.file}: {play.body['name']}"
        for play, following in pairwise([*plays(playbook, {}), None])
        if play and play.file not in (GUARD, PART) and not play.is_on_the_controller()
        if not play.body.get("ignore_unreachable") and not is_guarded(play, following)
    ]

    assert unguarded == [], f"import internal/{GUARD} after these plays"


@pytest.mark.parametrize(
    ("playbook", "exempt"), [("site.yml", []), ("internal/plan.yml", ["Describe the cluster"])]
)
def test_every_play_of_a_part_is_left_out_with_it(playbook: str, exempt: list[str]) -> None:
    """Otherwise it would run without the facts and groups of the plays before it."""
    found = list(plays(DIRECTORY / playbook, {}))
    parts = [play.given.get("site__part") for play in found]
    first = next(index for index, part in enumerate(parts) if part)
    inside = [play for play in found[first : parts.index("end")] if play.file != PART]

    assert len(inside) > len(exempt)
    assert [play.body["name"] for play in inside if not is_piped_through_if_due(play.body["hosts"])] == exempt


def is_piped_through_if_due(hosts: str) -> bool:
    """A filter binds tighter than `if` and `~`, so the text's end does not tell."""
    (output,) = Environment(autoescape=True).parse(hosts).body
    return [getattr(node, "name", "") for node in output.iter_child_nodes()] == ["primacy.primacy.if_due"]


@pytest.mark.parametrize(
    ("hosts", "is_piped"),
    [
        ("db", False),
        ("{{ 'db' if wanted else '!all' | primacy.primacy.if_due }}", False),
        ("{{ ('db' if wanted else '!all') | primacy.primacy.if_due }}", True),
    ],
)
def test_only_a_filter_on_the_whole_pattern_counts(hosts: str, is_piped: bool) -> None:
    assert is_piped_through_if_due(hosts) == is_piped


def test_the_test_instance_is_terminated_whatever_became_of_it() -> None:
    names = [play.body["name"] for play in plays(DIRECTORY / "prove_backup.yml", {})]

    assert names[names.index("Create the test instance") :][1:3] == [
        "Restore on the test instance",
        "Remove the test instance",
    ]


def test_a_host_that_a_task_adds_finds_the_inventorys_secrets() -> None:
    def added(value: Any) -> Iterator[dict[str, Any]]:
        for task in value or []:
            if "ansible_host" in task.get("ansible.builtin.add_host", {}):
                yield task["ansible.builtin.add_host"]
            yield from added(task.get("block"))

    files = [path for path in DIRECTORY.parent.glob("roles/*/tasks/*.yml") if "add_host" in path.read_text()]
    hosts = [host for path in files for host in added(yaml.safe_load(path.read_text()))]

    assert {host.get("inventory_dir") for host in hosts} == {"{{ inventory_dir }}"}


def test_a_roles_task_that_passes_over_an_unreachable_host_does_not_end_its_play() -> None:
    """A play's any_errors_fatal overrides ignore_unreachable."""

    def fatal(tasks: Any, is_fatal: bool) -> Iterator[str]:
        for task in tasks or []:
            ends_play = task.get("any_errors_fatal", is_fatal)
            if task.get("ignore_unreachable") and ends_play:
                yield task["name"]
            for section in ("block", "rescue", "always"):
                yield from fatal(task.get(section), ends_play)

    files = DIRECTORY.parent.glob("roles/*/tasks/*.yml")

    assert [name for path in files for name in fatal(read(path), is_fatal=True)] == []
