"""Runs the module host_program, and records its call for a receipt."""

from ansible_collections.primacy.primacy.plugins.plugin_utils.recorded import RecordedModule


class ActionModule(RecordedModule):
    """Ansible's entry point for this plugin."""
