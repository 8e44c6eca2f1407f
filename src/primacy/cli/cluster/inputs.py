"""Finds the files and environment variables from which Ansible renders an inventory.

An inventory is traceable if nothing else, except the instances that our plugin lists, has a part in the
result. Whatever is not understood here makes it untraceable, which only costs time.
"""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from primacy.cli.cluster import cache

PLUGIN = "primacy.primacy.cluster"
PACKAGES = Path(__file__).resolve().parents[3]
OF_PACKAGES = (
    "primacy/cli/cluster",
    "primacy/cli/commands/config.py",
    "primacy/node/ctl/settings.json",
    "primacy_base/inventory",
    "primacy_base/plan",
)
OF_COLLECTION = (
    "MANIFEST.json",
    "roles/primacy",
    "plugins/filter",
    "plugins/inventory",
    "playbooks/group_vars",
    "playbooks/internal/describe.yml",
)
CONFIGS = ("ansible.cfg", "~/.ansible.cfg", "/etc/ansible/ansible.cfg", "~/.aws/config")
NAMING_CONFIGS = ("ANSIBLE_CONFIG", "AWS_CONFIG_FILE")

_COMMENT = re.compile(r"^\s*#.*", re.MULTILINE)
# A nested dictionary also ends with two braces, so an expression lasts to the last two before the next one.
_TEMPLATE = re.compile(r"{{.*?}}(?:(?:(?!{[{%]).)*}})?|{%.*?%}", re.DOTALL)
_EXPANDED = re.compile(r"\$\{?(\w+)")  # Ansible expands environment variables in the paths of its settings
_VARS_PLUGINS = re.compile(r"^(vars_plugins|ANSIBLE_VARS_(ENABLED|PLUGINS))", re.MULTILINE)
_CALL = r"""\b(?:lookup|query|q)\(\s*['"](?:ansible\.builtin\.)?"""
_ENV = re.compile(rf"""{_CALL}env['"],\s*['"](\w+)['"]\s*(?:\)|,\s*default=)""")
_FILE = re.compile(
    rf"""{_CALL}file['"],\s*(?:(inventory_dir|primacy_secrets_dir)\s*[~+]\s*)?['"]([/~][^'"{{]*)['"]\s*\)"""
)
_SECRETS_TEST = "(inventory_dir ~ '/secrets') is directory"  # `primacy init` writes it
# The variables of an instance that are exempt here are those that `listing` compares, or that follow them.
_UNKNOWN = re.compile(
    r"\b(lookup|query|q|now)\s*\(|\b(random|shuffle|fileglob|realpath|expandvars|strftime|include|import)\b"
    r"|\b(is_)?(file|directory|dir|exists|link|link_exists|same_file|mount)\b(?![/.-])"
    r"|\bec2_(?!tags|state|placement|instance_(id|type)|(public|private)_(ip_address|dns_name))"
)
_DYNAMIC = re.compile(
    rf"""\A(#!|\$ANSIBLE_VAULT)|(^|{{)\s*["']?plugin["']?\s*:(?!\s*["']?{re.escape(PLUGIN)})"""
    r"|^(compose|groups|keyed_groups):",
    re.MULTILINE,
)


@dataclass(slots=True)
class Inputs:
    """The inputs of one rendering. The cache has it as JSON."""

    paths: list[str] = field(default_factory=list)
    variables: list[str] = field(default_factory=lambda: ["HOME"])
    is_traceable: bool = True
    lists_instances: bool = False  # our plugin is among its sources

    def environment(self) -> str:
        """Return a digest of the variables as they are now."""
        return cache.digest([os.environ.get(name) for name in self.variables])

    def digest(self) -> str:
        """Return a digest of the files and the installed packages as they are now."""
        has_secrets = [os.path.isdir(Path(path).parent / "secrets") for path in self.paths]  # noqa: PTH112
        installed = [
            Path(one).stat().st_mtime_ns
            for one in sys.path
            if one.endswith("-packages") and Path(one).is_dir()
        ]
        return cache.digest((has_secrets, installed), map(Path, self.paths))

    def changed_since(self, moment: float) -> bool:
        """True if Ansible, started at that time, may have read an earlier version of a file."""
        try:
            return any(moment <= file.stat().st_ctime for file in cache.files_in(map(Path, self.paths)))
        except OSError:
            return True


def of(sources: Sequence[str], secrets_dir: Path, collection: Path) -> Inputs:
    """Return the inputs of the inventory whose sources Ansible has reported."""
    configs = list(_configs())
    settings = [cache.content(file).decode(errors="replace") for file in configs]
    settings += [f"{name}={value}" for name, value in os.environ.items() if name.startswith("ANSIBLE_")]
    found = Inputs(is_traceable=bool(sources) and not any(map(_VARS_PLUGINS.search, settings)))
    found.variables += _EXPANDED.findall("\n".join(settings))
    directories = [path if path.is_dir() else path.parent for path in map(Path, sources)]
    beside = [one / name for one in (*directories, Path.cwd()) for name in ("group_vars", "host_vars")]
    own = [*map(Path, sources), *beside]
    read = [*own, *configs]
    for file in cache.files_in(own):
        text = cache.content(file).decode(errors="replace")
        if _DYNAMIC.search(text) or "\0" in text:
            found.is_traceable = False
        text = _COMMENT.sub("", text)
        found.lists_instances |= re.search(rf"plugin\W+{re.escape(PLUGIN)}", text) is not None
        for template in _TEMPLATE.findall(text):
            found.variables += _ENV.findall(template)
            for base, name in _FILE.findall(template):
                bases = {"inventory_dir": directories, "primacy_secrets_dir": [secrets_dir]}.get(base, [""])
                read += [Path(os.path.expanduser(f"{one}{name}")) for one in bases]  # noqa: PTH111
            if _UNKNOWN.search(_FILE.sub("", _ENV.sub("", template.replace(_SECRETS_TEST, "")))):
                found.is_traceable = False

    read += [*(PACKAGES / one for one in OF_PACKAGES), *(collection / one for one in OF_COLLECTION)]
    found.paths = list(dict.fromkeys(map(str, read)))
    return found


def _configs() -> Iterator[Path]:
    for name in (*CONFIGS, *map(os.environ.get, NAMING_CONFIGS)):
        if name:
            path = Path(os.path.expanduser(os.path.expandvars(name)))  # noqa: PTH111  # there may be no home
            yield path / "ansible.cfg" if os.path.isdir(path) else path  # noqa: PTH112
