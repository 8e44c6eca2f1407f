"""What Ansible's first process does once, so that the fork of each task need not."""

from __future__ import annotations

import contextlib
import copy
import gc
import os
from pathlib import Path

from ansible import constants
from ansible.plugins.loader import action_loader, filter_loader, lookup_loader, test_loader
from ansible.release import __version__
from ansible_collections.primacy.primacy.plugins.plugin_utils.made_once import KNOWN, keep_in

COLLECT_AFTER = 200_000  # new objects; Python's own 700 make it search a parsed file hundreds of times
ACTIONS = ("ansible.legacy.normal", "ansible.legacy.command")
LOOKUPS = ("ansible.builtin.env", "ansible.builtin.file", "ansible.builtin.template")


def prepare() -> None:
    """Changes no result of any task."""
    shared = os.environ.get("PRIMACY_PACKED_MODULES")
    keep_in(Path(shared or constants.DEFAULT_LOCAL_TMP))
    gc.set_threshold(COLLECT_AFTER)
    # A collection writes to every object that it looks at, so a fork would copy all of its parent's memory.
    os.register_at_fork(after_in_child=gc.freeze)
    for action in ACTIONS:
        action_loader.get(action, class_only=True)
    for lookup in LOOKUPS:
        lookup_loader.get(lookup, class_only=True)
    if __version__.startswith(KNOWN):
        _spare_templates_a_deep_copy()
    filter_loader.get("bool")  # one loads all that Ansible brings
    test_loader.get("changed")
    filter_loader.get("primacy.primacy.pg_size")
    if shared:
        _share_packed_modules(Path(shared))


def _spare_templates_a_deep_copy() -> None:
    """The lookup copies all of a host's variables to add a few. Templates get copies anyway."""
    lookup = lookup_loader.get("ansible.builtin.template", class_only=True)
    lookup.run.__globals__["deepcopy"] = copy.copy


def _share_packed_modules(folder: Path) -> None:
    """Ansible packs each module once per playbook, and `./run test` plays hundreds.

    It knows them by name alone, so the folder must not outlive a change of a module.
    """
    with contextlib.suppress(FileExistsError):
        Path(constants.DEFAULT_LOCAL_TMP, "ansiballz_cache").symlink_to(folder)
