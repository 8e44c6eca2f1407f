"""Digests a host's variables for the probe, which evaluates the derived ones once all hosts' are known."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from ansible.plugins.action import ActionBase
from ansible_collections.primacy.primacy.plugins.plugin_utils.parts import COLLECTION, STATE
from ansible_collections.primacy.primacy.src.primacy_base.receipts import inputs, reads

# The names that describe the run. Groups and facts are compared elsewhere.
NO_INPUT = re.compile(
    r"ansible_.*|site__.*|check_takes_lock|environment|group_names|groups|hostvars|omit|play_hosts|playbook_dir"
    r"|playbook_is_imported|role_names|site_whole|vars"
)
OF_ANSIBLE = ("ansible_host", "ansible_inventory_sources", "ansible_ssh_common_args", "ansible_user")
# Any other template is evaluated only through these, since its lookups may be slow or have effects.
OF_SETTINGS = (*OF_ANSIBLE, *(f"{role.name}_" for role in (COLLECTION / "roles").iterdir()))


class ActionModule(ActionBase):
    """Ansible's entry point for this plugin."""

    _requires_connection = False

    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        super().run(tmp, task_vars)
        known = task_vars or {}
        host = known["inventory_hostname"]
        assert STATE.run is not None, "otherwise the play has no hosts"
        if host in STATE.run.variables:
            return {"changed": False}

        of_inventory = set(known["hostvars"][host])
        names = {name for name in known if name in OF_ANSIBLE or not NO_INPUT.fullmatch(name)}
        names -= {*STATE.fact_names, *known.get("ansible_facts", ())}
        written = {name: self._variable(name, known, is_default=name not in of_inventory) for name in names}
        STATE.write(host=host, written=written)
        return {"changed": False}

    def _variable(self, name: str, known: Mapping[str, Any], *, is_default: bool) -> inputs.Variable:
        """Some roles ask whether the inventory has a setting, even if its value is the default."""
        mark = "default " if is_default else ""
        written = digest_of(name, known)
        if not any(map(reads.is_template, reads.strings(known[name]))):
            return inputs.Variable(
                written=mark + written, value=mark + written, is_derived=False, mentions=[]
            )

        is_derived = known[name] == STATE.own_templates.get(name)
        is_evaluated = not is_derived and name.startswith(OF_SETTINGS)
        return inputs.Variable(
            written=mark + written,
            value=digest_of(name, known, self._templar) if is_evaluated else None,
            is_derived=is_derived,
            mentions=sorted(reads.words_in(known[name])),
        )


def digest_of(name: str, known: Mapping[str, Any], templar: Any = None) -> str:
    """Return the digest of a variable's definition or, with `templar`, of its value; "" if there is none."""
    assert STATE.run is not None, "otherwise the play has no hosts"
    try:
        value = templar.template(known[name]) if templar else known[name]
        return inputs.with_files(value, STATE.run.secrets_dir)
    except Exception:  # it needs facts or a role; or else the task that reads it will fail too
        return ""
