"""Reports missing Python packages and invalid YAML files before any play starts.

amazon.aws.aws_ec2 names only the packages, and Ansible does not say which file contains a tab. This plugin
runs first (enable_plugins in ansible.cfg), and claims an inventory file only if a package is missing.
"""

from __future__ import annotations

import importlib.util
import sys
from collections.abc import Iterator
from pathlib import Path

import yaml
from ansible.errors import AnsibleParserError
from ansible.plugins.inventory import BaseInventoryPlugin
from ansible.utils.display import Display

DOCUMENTATION = """
name: controller_packages
short_description: Report Python packages missing on the controller, and the command that installs them
description: Reads no inventory. It only explains why amazon.aws.aws_ec2 cannot.
options: {}
"""
PACKAGES = ("boto3", "botocore")


class InventoryModule(BaseInventoryPlugin):
    """Ansible's entry point for this plugin."""

    NAME = "primacy.primacy.controller_packages"

    def verify_file(self, path: str) -> bool:
        """True for an amazon.aws.aws_ec2 inventory file that cannot be read because a package is missing."""
        if path.endswith(("aws_ec2.yml", "aws_ec2.yaml")):
            for sentence in unreadable(Path(path).parent):
                Display().warning(sentence)
        return path.endswith(("aws_ec2.yml", "aws_ec2.yaml")) and bool(_missing())

    def parse(self, inventory: object, loader: object, path: str, cache: bool = True) -> None:  # noqa: ARG002
        """Raise AnsibleParserError with the command that installs the missing packages."""
        missing = " ".join(_missing())
        raise AnsibleParserError(
            f"PackageMissing: the Python of this ansible-playbook, {sys.executable}, lacks {missing}.\n"
            f"HINT: {sys.executable} -m pip install {missing}; or, in a checkout of Primacy, ./run setup"
            " and then .venv/bin/ansible-playbook."
        )


def unreadable(inventory: Path) -> Iterator[str]:
    """Yield a message for each variables file that Ansible will fail to parse. Ansible aborts the run."""
    for folder in ("group_vars", "host_vars"):
        for path in sorted((inventory / folder).rglob("*")):
            if (
                path.suffix not in (".yml", ".yaml", ".json", "")
                or path.name.startswith(".")
                or not path.is_file()
            ):
                continue
            try:
                for _ in yaml.parse(path.read_text(encoding="utf-8-sig"), Loader=yaml.SafeLoader):
                    pass
            except UnicodeDecodeError:
                yield f"InventoryUnreadable: {path} is not UTF-8. HINT: save it as UTF-8 in your editor."
            except yaml.MarkedYAMLError as error:
                yield f"InventoryUnreadable: {path}, {_placed(path, error)}"
            except yaml.YAMLError as error:
                yield f"InventoryUnreadable: {path} is not valid YAML: {error}. HINT: retype that line."


def _placed(path: Path, error: yaml.MarkedYAMLError) -> str:
    number = error.problem_mark.line if error.problem_mark else 0
    lines = path.read_text(encoding="utf-8-sig").splitlines()
    if "\t" in "".join(lines[number : number + 1]):
        return f"line {number + 1}, has a tab. HINT: use spaces instead of tabs."
    return f"line {number + 1}, is not valid YAML ({error.problem}). HINT: check this line and the one above."


def _missing() -> list[str]:
    return [name for name in PACKAGES if importlib.util.find_spec(name) is None]
