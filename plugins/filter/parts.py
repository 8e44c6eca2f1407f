"""Filters for the `hosts` of plays, with which site.yml leaves out the parts that are current.

A play without hosts costs milliseconds, whereas `when` starts a worker for each task and host.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from ansible import constants, context
from ansible.errors import AnsibleError
from ansible.module_utils.common.yaml import yaml_load
from ansible.module_utils.parsing.convert_bool import boolean
from ansible.module_utils.secrets import register_secrets
from ansible.utils.display import Display
from ansible_collections.primacy.primacy.plugins.filter.host_patterns import NO_HOST
from ansible_collections.primacy.primacy.plugins.plugin_utils.parts import COLLECTION, STATE
from ansible_collections.primacy.primacy.src.primacy_base.hosts.answers import plain
from ansible_collections.primacy.primacy.src.primacy_base.receipts.calls import CONTROLLER
from ansible_collections.primacy.primacy.src.primacy_base.receipts.receipt import Host
from ansible_collections.primacy.primacy.src.primacy_base.receipts.run import Run
from jinja2 import UndefinedError, pass_context

END = "end"
PARTIAL = ("subset", "skip_tags", "start_at_task", "step")
# They differ from run to run, or in check mode. Parts ask only whether a new cluster has its lock yet, and
# what the step that they have just taken answered.
UNSTEADY_FACTS = frozenset(("cluster_secrets__done", "preflight_asked_at_s", "primacy__lock"))
OF_AGENT_RESTARTS = "agents_"  # only the part that makes these groups reads them
# Of a registered result. Only a module's has the first two, and Ansible warns if the third is read.
IDLE_FIELDS = ("ansible_parsed", "invocation", "skipped_reason")
GENERATED = ("passwords/[!.]*", "bootstrap-token", "corosync-key")


def if_due(pattern: str) -> str:
    """Return the play's hosts, or none if its part is left out."""
    return pattern if STATE.run is None or STATE.run.is_due() else NO_HOST


@pass_context
def begin_part(variables: Any, name: str) -> str:
    """End the running part, and return the hosts that must be probed before the next one."""
    run = STATE.run
    if run and name in (part.name for part in run.parts):  # a playbook that is imported a second time
        return NO_HOST

    if run:
        _end_part(run, variables["hostvars"])
    elif not (run := _open(variables)):
        return NO_HOST

    if name == END:
        STATE.run = None
        return NO_HOST
    run.begin(name)
    return _pattern(run.hosts_to_probe())


def hosts_to_restore(name: str) -> str:
    """Decide whether the part runs. If so, return the hosts that lack what earlier parts would have left."""
    if (run := STATE.run) and run.part.reason is None:
        STATE.read_journal()
        if run.is_due():
            Display().v(f"The part '{name}' runs, because {run.part.reason}.")
    return if_due(_pattern(list(STATE.last_run.left))) if STATE.last_run else NO_HOST


def _open(variables: Any) -> Run | None:
    if "site__is_whole" not in variables or STATE.journal is None or not _runs_every_task_in_step():
        return None

    def read(file: Path) -> str:
        try:
            return str(variables["lookup"]("ansible.builtin.file", str(file)))  # which decrypts a vault
        except (AnsibleError, UndefinedError):  # the task that needs it will say why
            return ""

    controller = variables["hostvars"][CONTROLLER]
    secrets_dir = Path(controller["primacy_secrets_dir"]).expanduser().resolve()
    is_built = all((secrets_dir / name).is_file() for name in ("system-identifier", "ca.key"))
    if not is_built or not (ca_key := read(secrets_dir / "ca.key")):  # a first build changes every part
        return None

    is_real = not context.CLIARGS.get("check")
    if is_real:  # as the part that generates them does; reading within register_secrets would deadlock
        generated = [read(file) for name in GENERATED for file in secrets_dir.glob(name) if file.is_file()]
        register_secrets(generated)

    is_whole = boolean(variables["site__is_whole"])
    hosts = _hosts(variables["hostvars"])
    run = Run(COLLECTION, secrets_dir, ca_key, hosts, is_whole=is_whole, is_real=is_real)
    STATE.own_templates = _own_templates()
    STATE.run = STATE.last_run = run
    return run


def _runs_every_task_in_step() -> bool:
    options = context.CLIARGS
    is_partial = any(options.get(name) for name in PARTIAL) or tuple(options.get("tags", ())) != ("all",)
    return not is_partial and constants.DEFAULT_STRATEGY in ("linear", "ansible.builtin.linear")


def _own_templates() -> dict[str, object]:
    role = COLLECTION / "roles/primacy"
    files = (*role.glob("defaults/main/*.yml"), role / "vars/main.yml")
    return {name: text for file in files for name, text in yaml_load(file.read_text()).items()}


def _end_part(run: Run, hostvars: Mapping[str, Any]) -> None:
    STATE.read_journal()
    if run.is_due():
        run.end(_hosts(hostvars))
        if run.part.flaw:
            Display().v(f"The part '{run.part.name}' gets no receipt. {run.part.flaw}.")
    else:
        STATE.fact_names.update(name for host in run.hosts.values() for name in host.facts)


def _hosts(hostvars: Mapping[str, Any]) -> dict[str, Host]:
    found = {}
    for name in sorted({CONTROLLER, *hostvars}):
        variables = hostvars[name]
        facts = {one: _fact(variables[one]) for one in STATE.fact_names - UNSTEADY_FACTS if one in variables}
        groups = sorted(one for one in variables["group_names"] if not one.startswith(OF_AGENT_RESTARTS))
        found[name] = Host(groups, facts)
    return found


def _fact(value: object) -> Any:
    if isinstance(value, Mapping):
        return plain({key: value[key] for key in value if key not in IDLE_FIELDS})
    return plain(value)


def _pattern(hosts: list[str]) -> str:
    return ",".join(hosts) or NO_HOST


class FilterModule:
    """Ansible's entry point for these filters."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        return {"if_due": if_due, "begin_part": begin_part, "hosts_to_restore": hosts_to_restore}
