"""Ansible's lookup `template`, without its deep copy of all variables."""

from __future__ import annotations

from collections import ChainMap
from typing import Any

from ansible.plugins.loader import lookup_loader
from ansible.plugins.lookup import LookupBase

DOCUMENTATION = """
name: template
short_description: Render a template of Primacy's roles
description:
  - Takes the arguments of C(ansible.builtin.template), and returns the same.
  - That lookup copies every variable in depth for each template, which takes longer than rendering it.
    This one is only for templates that change no variable of their caller's.
author: The Primacy developers
"""


class _Shallow(ChainMap[str, Any]):
    def __deepcopy__(self, _memo: object) -> Any:
        return self.maps[0].copy()  # type: ignore[attr-defined]  # which evaluates no variable


class LookupModule(LookupBase):
    """Ansible's entry point for this lookup."""

    def run(self, terms: list[Any], variables: Any = None, **kwargs: Any) -> Any:
        builtin = lookup_loader.get("ansible.builtin.template", loader=self._loader, templar=self._templar)
        return builtin.run(terms, _Shallow(variables), **kwargs)
