"""Reads the aws_ec2.yml that releases up to 0.2.0 put into users' inventories.

It gives the variables the prefix `ec2_`, and expects the tags in `ec2_tags`. Since amazon.aws has a
variable of that name itself, they arrive in `ec2_ec2_tags`.
"""

from __future__ import annotations

import re
import tempfile
from pathlib import Path
from typing import Any

from ansible.plugins.inventory import BaseInventoryPlugin
from ansible.plugins.loader import inventory_loader

DOCUMENTATION = """
name: released_ec2
short_description: The aws_ec2.yml of Primacy 0.2.0 and earlier
description: Has amazon.aws.aws_ec2 read the file, and puts the tags where the file and the roles expect them.
options: {}
"""
AMAZON = "amazon.aws.aws_ec2"
TAGS = "ec2_tags"
PREFIXED_TAGS = "ec2_ec2_tags"


class InventoryModule(BaseInventoryPlugin):
    """Ansible's entry point for this plugin."""

    NAME = "primacy.primacy.released_ec2"

    def verify_file(self, path: str) -> bool:
        if not (path.endswith(("aws_ec2.yml", "aws_ec2.yaml")) and super().verify_file(path)):
            return False
        return bool(re.search(rb"""(?m)^hostvars_prefix: *["']?ec2_\b""", Path(path).read_bytes()))

    def parse(self, inventory: Any, loader: Any, path: str, cache: bool = True) -> None:  # noqa: ARG002
        text = re.sub(rf"\b{TAGS}\b", PREFIXED_TAGS, Path(path).read_text())
        with tempfile.NamedTemporaryFile("w", suffix=".aws_ec2.yml") as file:
            print(text, "use_deprecated_tags: false", sep="\n", file=file, flush=True)
            inventory_loader.get(AMAZON).parse(inventory, loader, file.name, cache=False)

        for host in inventory.hosts.values():
            if PREFIXED_TAGS in host.vars:
                host.vars[TAGS] = host.vars.pop(PREFIXED_TAGS)
