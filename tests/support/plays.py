"""Walks through real playbooks and roles in this process, and records the modules that they would call.

Ansible's own code loads the files, matches host patterns, and evaluates every template and condition. So a
case costs milliseconds, where ansible-playbook needs seconds. Any failure ends the run, as `any_errors_fatal`
does. Handlers, imported playbooks and unreachable hosts need ansible-playbook.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache, cached_property
from pathlib import Path
from typing import Any, Self

from ansible.inventory.manager import InventoryManager
from ansible.parsing.dataloader import DataLoader
from ansible.plugins.loader import init_plugin_loader
from ansible.template import Templar
from ansible.utils.collection_loader import AnsibleCollectionConfig

ROOT = Path(__file__).parents[2]
KEYWORDS = {
    *("when", "vars", "loop", "loop_control", "register", "run_once", "check_mode", "delegate_facts"),
    *("until", "retries", "failed_when", "ignore_errors", "rescue", "always"),
    # These change nothing here.
    *("name", "changed_when", "delay", "async", "poll", "environment", "become", "delegate_to", "no_log"),
    *("ignore_unreachable", "any_errors_fatal", "notify", "diff"),
}
ATTEMPTS_MAX = 6
INVENTORY = {
    "ansible_check_mode": False,
    "primacy_cluster": "shop",
    "primacy_region": "eu-central-1",
    "primacy_secrets_dir": "/nonexistent",
    "primacy_store_table": "primacy",
    "primacy_vip_writer": "172.16.52.1",
}

Values = dict[str, Any]


def load_collection() -> None:
    """Call this before any template that names one of our filters. Ansible remembers a failed look-up."""
    if not AnsibleCollectionConfig.collection_finder:
        init_plugin_loader([str(ROOT / "playbooks/collections")])


class _TaskFailed(Exception):
    """Its text is the task's message."""


@dataclass
class Call:
    """One call of a module. `name` is the module's short name, or that of the program which it runs."""

    host: str
    name: str
    _task: Values
    _action: str
    _templar: Templar

    @cached_property
    def args(self) -> Any:
        return self._templar.template(self._task[self._action])

    def arg(self, *path: str) -> Any:
        """Return one argument, so that a test need not define the variables of the others."""
        value = self._task[self._action]
        for key in path:
            value = (value if isinstance(value, dict) else self._templar.template(value))[key]
        return self._templar.template(value)


Module = Callable[[Call], Values] | Values  # its result, or the function that gives it


@dataclass(frozen=True)
class _Scope:
    directory: Path  # of the task file
    defaults: Values = field(default_factory=dict)
    variables: Values = field(default_factory=dict)


class Play:
    """`groups` and `variables` are the inventory, and `extra` is `-e`. Other modules than `modules` succeed.

    The roles in `skipped_roles` are only recorded, as `ROLE/TASKS_FROM` with the `vars` as arguments.
    """

    def __init__(
        self,
        groups: Mapping[str, Sequence[str]],
        variables: Values,
        modules: Mapping[str, Module],
        *,
        extra: Values | None = None,
        host_variables: Mapping[str, Values] | None = None,
        skipped_roles: Collection[str] = (),
    ) -> None:
        load_collection()
        self.calls: list[Call] = []
        self.error = ""  # the name with which the message of the failed task begins
        self._variables = INVENTORY | variables
        self._modules = modules
        self._extra = extra or {}
        self._skipped_roles = skipped_roles
        self._facts = {host: dict(values) for host, values in (host_variables or {}).items()}
        self._play_hosts: list[str] = []

        self._inventory = InventoryManager(DataLoader(), parse=False)
        for group, hosts in groups.items():
            for host in hosts:
                self._add_host(host, group)

    def called(self, *names: str) -> list[Call]:
        return [call for call in self.calls if call.name in names]

    def run_playbook(self, name: str) -> Self:
        return self._run(_load(ROOT / "playbooks" / name))

    def run_role(self, role: str, tasks_from: str = "main", hosts: str = "localhost") -> Self:
        task = {"ansible.builtin.include_role": {"name": role, "tasks_from": tasks_from}}
        return self._run([{"hosts": hosts, "tasks": [task]}])

    def _run(self, plays: Sequence[Values]) -> Self:
        try:
            for play in plays:
                if "hosts" in play:
                    self._run_play(play)
        except _TaskFailed as failure:
            self.error = str(failure).strip().partition(":")[0]
        return self

    def _run_play(self, play: Values) -> None:
        scope = _with_role(_Scope(ROOT / "playbooks"), "primacy")
        scope = replace(scope, directory=ROOT / "playbooks", variables=scope.variables | play.get("vars", {}))
        pattern = self._templar("localhost", scope).template(play["hosts"])
        self._play_hosts = [host.name for host in self._inventory.get_hosts(pattern)]

        roles = [
            {"ansible.builtin.include_role": {"name": role["role"]}, "when": role.get("when", [])}
            for role in play.get("roles", ())
            if role["role"] != "primacy"  # which has only settings
        ]
        tasks = [*play.get("pre_tasks", ()), *roles, *play.get("tasks", ()), *play.get("post_tasks", ())]
        batches = [[host] for host in self._play_hosts] if play.get("serial") == 1 else [self._play_hosts]
        for batch in batches:
            self._run_tasks(tasks, batch, scope)

    def _run_tasks(self, tasks: Sequence[Values], hosts: list[str], outer: _Scope) -> None:
        for task in tasks if hosts else ():
            (action,) = task.keys() - KEYWORDS
            scope = replace(outer, variables=outer.variables | task.get("vars", {}))
            acting = hosts[:1] if task.get("run_once") else hosts
            if action == "block" or action.endswith(("_tasks", "_role")):
                self._include(task, action, acting, scope)
                continue

            for host in acting:
                result = self._run_loop(task, action, host, scope)
                if "register" in task:
                    for receiver in hosts if task.get("run_once") else [host]:
                        self._facts_of(receiver)[task["register"]] = result

    def _include(self, task: Values, action: str, hosts: list[str], outer: _Scope) -> None:
        for scope in self._iterations(task, hosts[0], outer):
            chosen = [host for host in hosts if _holds(task.get("when", []), self._templar(host, scope))]
            if not chosen:
                continue
            if action == "block":
                self._run_block(task, chosen, scope)
                continue

            templar = self._templar(chosen[0], scope)
            target = templar.template(task[action])
            if action.endswith("_tasks"):
                self._run_tasks(_load(scope.directory / target), chosen, scope)
                continue

            role = target["name"]
            tasks_from = target.get("tasks_from", "main")
            if role in self._skipped_roles:
                _load(ROOT / "roles" / role / "tasks" / f"{tasks_from}.yml")  # it must exist
                self.calls += [Call(host, f"{role}/{tasks_from}", task, "vars", templar) for host in chosen]
            else:
                inner = _with_role(scope, role)
                self._run_tasks(_load(inner.directory / f"{tasks_from}.yml"), chosen, inner)

    def _run_block(self, task: Values, hosts: list[str], scope: _Scope) -> None:
        try:
            self._run_tasks(task["block"], hosts, scope)
        except _TaskFailed as failure:
            if "rescue" not in task:
                raise
            for host in hosts:
                self._facts_of(host)["ansible_failed_result"] = {"msg": str(failure)}
            self._run_tasks(task["rescue"], hosts, scope)
        finally:
            self._run_tasks(task.get("always", ()), hosts, scope)

    def _iterations(self, task: Values, host: str, scope: _Scope) -> list[_Scope]:
        if "loop" not in task:
            return [scope]
        name = task.get("loop_control", {}).get("loop_var", "item")
        items = self._templar(host, scope).template(task["loop"])
        return [replace(scope, variables=scope.variables | {name: item}) for item in items]

    def _run_loop(self, task: Values, action: str, host: str, scope: _Scope) -> Values:
        results = [self._run_task(task, action, host, one) for one in self._iterations(task, host, scope)]
        return {"results": results} if "loop" in task else results[0]

    def _run_task(self, task: Values, action: str, host: str, scope: _Scope) -> Values:
        if not _holds(task.get("when", []), self._templar(host, scope)):
            return {"skipped": True, "changed": False}

        for attempt in range(1, ATTEMPTS_MAX + 1):
            result = {"changed": False, "attempts": attempt} | self._call(task, action, host, scope)
            result.setdefault("failed", result.get("rc", 0) != 0)
            templar = self._templar(host, scope, {task.get("register", "_"): result})
            if "failed_when" in task:
                result["failed"] = _holds(task["failed_when"], templar)
            if _holds(task.get("until", []), templar):
                break
        else:
            result["failed"] = True

        if result["failed"] and not task.get("ignore_errors"):
            if "register" in task:  # for `rescue` and `always`
                self._facts_of(host)[task["register"]] = result
            raise _TaskFailed(result.get("msg", task["name"]))
        return result

    def _call(self, task: Values, action: str, host: str, scope: _Scope) -> Values:
        templar = self._templar(host, scope)
        module = action.rpartition(".")[2]
        named_by = {"controller": "program", "host_program": "name"}.get(module)
        call = Call(host, task[action][named_by] if named_by else module, task, action, templar)
        self.calls.append(call)

        match module:
            case "assert":
                # Ansible renders the messages first, even if the assertion holds.
                messages = {key: call.arg(key) for key in task[action].keys() - {"that"}}
                if not _holds(task[action]["that"], templar):
                    return {"failed": True, "msg": messages["fail_msg"]}
            case "fail":
                return {"failed": True, "msg": call.arg("msg")}
            case "set_fact":
                receiver = task["delegate_to"] if task.get("delegate_facts") else host
                self._facts_of(receiver).update(call.args)
            case "group_by":
                self._add_host(host, call.arg("key"))
            case "add_host":
                groups = call.arg("groups")
                for group in [groups] if isinstance(groups, str) else groups:
                    self._add_host(call.arg("name"), group)
        answer = self._modules.get(call.name, {})
        return answer(call) if callable(answer) else answer

    def _add_host(self, host: str, group: str) -> None:
        self._inventory.add_group(group)
        self._inventory.add_host(host, group)
        self._inventory.reconcile_inventory()

    def _facts_of(self, host: str) -> Values:
        return self._facts.setdefault(host, {})

    def _templar(self, host: str, scope: _Scope, more: Values | None = None) -> Templar:
        groups = self._inventory.get_groups_dict()
        magic = {
            "inventory_hostname": host,
            "groups": groups,
            "hostvars": {name: self._facts_of(name) for name in ("localhost", *groups["all"])},
            "ansible_play_hosts": self._play_hosts,
            "ansible_play_hosts_all": self._play_hosts,
            "ansible_search_path": [str(scope.directory.parent)],
        }
        variables = scope.defaults | self._variables | scope.variables | self._facts_of(host)
        return Templar(DataLoader(), variables | (more or {}) | self._extra | magic)


def _holds(conditions: Any, templar: Templar) -> bool:
    return all(
        map(templar.evaluate_conditional, conditions if isinstance(conditions, list) else [conditions])
    )


def _with_role(scope: _Scope, role: str) -> _Scope:
    root = ROOT / "roles" / role
    defaults = scope.defaults | _variables_in(root / "defaults")
    return _Scope(root / "tasks", defaults, _variables_in(root / "vars") | scope.variables)


@cache
def _variables_in(directory: Path) -> Values:
    variables: Values = {}
    for file in (*directory.glob("main.yml"), *sorted(directory.glob("main/*.yml"))):
        variables |= _load(file)
    return variables


@cache
def _load(file: Path) -> Any:
    return DataLoader().load_from_file(str(file), trusted_as_template=True)
