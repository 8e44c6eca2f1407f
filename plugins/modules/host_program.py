"""Ansible module: run one of the programs in src/primacy_base/hosts, which travel with it."""

from __future__ import annotations

import os
import sys
import threading
from collections.abc import Callable
from importlib import import_module
from typing import TYPE_CHECKING, Any, NoReturn, cast

from ansible.module_utils.basic import AnsibleModule

if TYPE_CHECKING:  # Ansible sends the modules that it finds in import statements
    from ..module_utils.primacy_base.hosts import (  # noqa: F401
        activate_settings,
        backups,
        base_system,
        clients,
        collations,
        filesystem,
        healthy,
        inspect_server,
        install_library,
        installed_agent,
        load_cib,
        make_locales,
        monitoring,
        nat,
        node_jobs,
        pgbouncer_auth,
        plain_server,
        poolers,
        read_node,
        read_objects,
        read_settings,
        reload_corosync,
        service,
        share_dir,
        sizing,
        statement_statistics,
        switch_version,
        try_server,
        verify_prometheus,
    )
    from ..module_utils.primacy_base.hosts.update import host as update  # noqa: F401

DOCUMENTATION = r"""
module: host_program
short_description: Run one of Primacy's programs on a host that may have nothing installed
description:
  - Internal to Primacy's roles. It is skipped in check mode.
options:
  name: {description: The program., type: str, required: true}
  arguments: {description: Its keyword arguments. Set no_log if they hold a secret., type: dict, default: {}}
  timeout_s: {description: Give up after this time even if a volume hangs., type: float}
"""

EXAMPLES = r"""
- name: Look for missing locales
  primacy.primacy.host_program: {name: find_locales, arguments: {names: [de_DE.UTF-8]}}
"""

RETURN = r"""
result: {description: The program's result. Its field `changed` is the task's., type: raw, returned: success}
error: {description: The error's name., type: str, returned: failure}
"""

HINT = "fix that on this host, then repeat the command."
PROGRAMS = {  # the module and the function of each
    "activate_settings": ("activate_settings", "activate"),
    "agent_restart_due": ("installed_agent", "restart_due"),
    "check_collations": ("collations", "check_new_node"),
    "check_prometheus": ("verify_prometheus", "check_config"),
    "check_storage": ("node_jobs", "check_storage"),
    "find_locales": ("make_locales", "find"),
    "find_share_dir": ("share_dir", "find"),
    "fit_settings": ("sizing", "fit"),
    "gate_rules": ("installed_agent", "gate_rules"),
    "grow_filesystem": ("filesystem", "grow_to"),
    "harmful_settings": ("read_objects", "harmful_settings"),
    "has_migration": ("read_objects", "has_migration"),
    "inspect_server": ("inspect_server", "inspect"),
    "install_library": ("install_library", "install"),
    "load_cib": ("load_cib", "load"),
    "locked_out_roles": ("read_objects", "locked_out"),
    "log_in": ("clients", "log_in"),
    "login_digests": ("read_objects", "login_digests"),
    "make_locales": ("make_locales", "make_locales"),
    "outdated_collations": ("collations", "outdated"),
    "pgbouncer_auth": ("pgbouncer_auth", "prepare"),
    "plain_server": ("plain_server", "convert"),
    "prepare_backups": ("backups", "prepare"),
    "prepare_exporter": ("monitoring", "prepare_exporter"),
    "prepare_monitor": ("monitoring", "prepare_monitor"),
    "read_collations": ("collations", "read"),
    "read_mode": ("installed_agent", "read_mode"),
    "read_node": ("read_node", "read"),
    "read_pgbouncer": ("poolers", "read_pgbouncer"),
    "read_pgpool": ("poolers", "read_pgpool"),
    "read_settings": ("read_settings", "read"),
    "reload_corosync": ("reload_corosync", "run_step"),
    "require_forwarding": ("nat", "require_forwarding"),
    "require_healthy": ("installed_agent", "require_healthy"),
    "require_node_program": ("installed_agent", "require_node_program"),
    "reset_statements": ("statement_statistics", "reset_once"),
    "resize_settings": ("sizing", "resize"),
    "retire_backups": ("backups", "retire"),
    "retire_poolers": ("poolers", "retire"),
    "rotate_due": ("node_jobs", "rotate_due"),
    "service": ("service", "run_step"),
    "settle_host": ("base_system", "settle"),
    "switch_version": ("switch_version", "run_step"),
    "try_server": ("try_server", "problems"),
    "update": ("update.host", "run_step"),
    "verify_agent": ("installed_agent", "verify"),
    "verify_clients": ("clients", "verify"),
    "verify_exporters": ("monitoring", "verify_exporters"),
    "verify_iam_login": ("installed_agent", "verify_iam_login"),
    "verify_pooler": ("poolers", "verify"),
    "verify_prometheus": ("verify_prometheus", "verify"),
    "wait_healthy": ("healthy", "wait_healthy"),
    "wait_idle": ("healthy", "wait_idle"),
    "wait_restarted": ("healthy", "wait_restarted"),
}


def program(name: str) -> Callable[..., Any]:
    """Return one program. The host compiles each module that is imported, so the others are left alone."""
    module, function = PROGRAMS[name]
    imported = import_module(f"..module_utils.primacy_base.hosts.{module}", __package__)
    return cast("Callable[..., Any]", getattr(imported, function))


def run(module: AnsibleModule) -> None:
    from ..module_utils.primacy_base.common.errors import Failure
    from ..module_utils.primacy_base.hosts.filesystem import CannotGrow

    name, timeout_s = module.params["name"], module.params["timeout_s"]

    def fail(failure: Failure) -> None:
        module.fail_json(msg=str(failure), error=failure.name)

    def give_up() -> NoReturn:
        try:
            fail(Failure("HostProgramFailed", f"{name} took longer than {timeout_s:g} s.", HINT))
        finally:
            sys.stdout.flush()
            os._exit(1)  # an exception would not reach a thread that hangs in the kernel

    if timeout_s:
        watchdog = threading.Timer(timeout_s, give_up)
        watchdog.daemon = True
        watchdog.start()
    try:
        result = program(name)(**module.params["arguments"])
    except Failure as failure:
        fail(failure)
    except CannotGrow as error:
        module.fail_json(msg=str(error), error="FilesystemNotGrown")
    except Exception as error:  # Ansible would give a task with `failed_when: false` no message
        fail(Failure("HostProgramFailed", f"{name}: {type(error).__name__}: {error}.", HINT))
    module.exit_json(result=result, changed=isinstance(result, dict) and bool(result.get("changed")))


def main() -> None:
    module = AnsibleModule(
        argument_spec={
            "name": {"type": "str", "required": True},
            "arguments": {"type": "dict", "default": {}},
            "timeout_s": {"type": "float"},
        }
    )
    if sys.version_info < (3, 11):  # noqa: UP036  # this runs before a role has checked the distribution
        name, hint = "DistributionUnsupported", "use an image of Debian 12 or 13."
        module.fail_json(msg=f"{name}: this host's Python is older than 3.11. HINT: {hint}", error=name)
    run(module)


if __name__ == "__main__":
    main()
