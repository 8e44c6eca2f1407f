"""Ansible loads a callback that lies beside a playbook, whatever its configuration enables."""

from ansible_collections.primacy.primacy.plugins.plugin_utils.watcher import Watcher

DOCUMENTATION = """
name: primacy_receipts
type: aggregate
short_description: Let site.yml leave out the parts that would change nothing
description:
  - If C(PRIMACY_PARTS_FILE) is set, it writes there which parts ran and why, as JSON.
"""


class CallbackModule(Watcher):
    """Ansible's entry point for this plugin."""

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "primacy_receipts"
    CALLBACK_NEEDS_ENABLED = False
