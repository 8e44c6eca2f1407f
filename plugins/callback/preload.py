"""Loads in Ansible's main process what each of its workers would otherwise load for itself.

Ansible forks a worker for every task and host, also for a task that is then skipped. A worker inherits what
its parent has loaded, and keeps nothing for the next one.
"""

from __future__ import annotations

import gc
import os
import pkgutil
from collections.abc import Iterator
from functools import cache
from importlib import import_module

from ansible.plugins.callback import CallbackBase
from ansible.plugins.loader import become_loader, lookup_loader
from ansible.template import Templar, trust_as_template
from ansible_collections.primacy.primacy.plugins import filter as filter_package

DOCUMENTATION = """
name: preload
type: aggregate
short_description: Load Primacy's filters once, and not in every task
description:
  - Prints nothing and changes no result. The command C(primacy) does the same without it.
"""
# Those that the roles use most. Any other one still works, and is loaded by its worker.
FILTERS = """
    basename bool combine default dict2items difference dirname expanduser extract first flatten from_json
    hash int intersect items2dict join length list lower map quote realpath regex_findall regex_replace reject
    rejectattr replace select selectattr sort string to_json to_nice_json trim union unique zip
""".split()  # noqa: SIM905
TESTS = "changed defined directory eq equalto file in match none skipped string subset truthy".split()  # noqa: SIM905
LOOKUPS = (
    "ansible.builtin.env",
    "ansible.builtin.file",
    "ansible.builtin.template",
    "primacy.primacy.template",
)
GC_THRESHOLD = 100_000  # objects; few workers create that many


class CallbackModule(CallbackBase):
    """Ansible's entry point for this plugin."""

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "primacy.primacy.preload"
    CALLBACK_NEEDS_ENABLED = True

    def v2_playbook_on_start(self, playbook: object) -> None:  # noqa: ARG002
        preload()


@cache
def preload() -> None:
    """Call this in the main process, before the first task."""
    # The garbage collector writes to each object that it visits, which makes the kernel copy a shared page.
    gc.set_threshold(GC_THRESHOLD)
    os.register_at_fork(after_in_child=gc.freeze)

    for name in LOOKUPS:
        lookup_loader.get(name, class_only=True)
    become_loader.get("sudo", class_only=True)

    # Compiling a template loads the plugins that it names, also those in a branch that is not taken.
    uses = [f"{{{{ 0 | {name} }}}}" for name in (*FILTERS, *_own_filters())]
    uses += [f"{{{{ 0 is {name} }}}}" for name in TESTS]
    templar = Templar()
    templar.template(trust_as_template(f"{{% if false %}}{''.join(uses)}{{% endif %}}"))
    templar.template(trust_as_template("{{ lookup('primacy.primacy.defaults') | length }}"))


def _own_filters() -> Iterator[str]:
    for file in pkgutil.iter_modules(filter_package.__path__):
        module = import_module(f"{filter_package.__name__}.{file.name}")
        yield from (f"primacy.primacy.{name}" for name in module.FilterModule().filters())
