"""Ansible module: run one of the programs in src/primacy_base/hosts, which travel with it."""

from __future__ import annotations

import sys

from ansible.module_utils.basic import AnsibleModule

from ..module_utils import host_program, watchdog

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


def main() -> None:
    module = AnsibleModule(host_program.ARGUMENTS)
    if sys.version_info < (3, 11):  # noqa: UP036  # this runs before a role has checked the distribution
        name, hint = "DistributionUnsupported", "use an image of Debian 12 or 13."
        module.fail_json(msg=f"{name}: this host's Python is older than 3.11. HINT: {hint}", error=name)

    name, timeout_s = module.params["name"], module.params["timeout_s"]
    if timeout_s:
        late = host_program.failure_of(f"{name} took longer than {timeout_s:g} s.")
        watchdog.give_up_after(timeout_s, lambda: module.fail_json(**late))

    result = host_program.run(name, module.params["arguments"])
    if result.get("failed"):
        module.fail_json(**result)
    module.exit_json(**result)


if __name__ == "__main__":
    main()
