"""Reads variables from the inventory's files, which needs neither a cluster nor AWS credentials."""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Any

from primacy.cli.console.errors import Failure
from primacy.cli.playbook.run_ansible import inventory_options, render
from primacy_base.inventory import aliases

# Without the plugins that look up instances, Ansible needs no credentials.
OFFLINE = {
    "ANSIBLE_INVENTORY_ENABLED": "ansible.builtin.yaml",
    "ANSIBLE_INVENTORY_ANY_UNPARSED_IS_FAILED": "0",
    "ANSIBLE_INVENTORY_UNPARSED_FAILED": "0",
}
RENDER_S = 120.0


def variables(sources: Sequence[str], names: Sequence[str], extra: Sequence[str] = ()) -> dict[str, Any]:
    """Return those of these variables that the inventory sets, as Ansible renders them."""
    select = f"{{% set names = {aliases.both_names(names)} | select('in', query('varnames', '.')) | list %}}"
    placeholder = json.dumps({"primacy_instance": {"id": "i-0"}})  # for the ProxyCommand
    args = ("localhost", "-e", placeholder, *extra, *inventory_options(sources))
    values, output = render(select, "dict(names | zip(query('vars', *names)))", args, OFFLINE, RENDER_S)
    if values is None:
        cause = output.rpartition("[ERROR]")[2][:1500]
        hint = "Correct them. For a vault file, set ANSIBLE_VAULT_PASSWORD_FILE."
        message = f"Ansible could not read the inventory's variables:\n{cause}"
        raise Failure("InventoryUnreadable", message, hint)
    return aliases.current(values)
