"""A lookup of the settings' defaults, for expressions that are evaluated outside a role."""

from __future__ import annotations

from typing import Any

from ansible.plugins.lookup import LookupBase
from ansible_collections.primacy.primacy.src.primacy_base.inventory import defaults

DOCUMENTATION = """
name: defaults
short_description: The defaults of the role primacy
description:
  - Returns the defaults that do not depend on other variables, by name.
  - A role's defaults are not visible in C(hostvars), or in a play without that role.
author: The Primacy developers
"""


class LookupModule(LookupBase):
    """Ansible's entry point for this lookup."""

    def run(self, terms: list[Any], variables: Any = None, **kwargs: Any) -> list[dict[str, Any]]:  # noqa: ARG002
        return [dict(defaults.literals())]
