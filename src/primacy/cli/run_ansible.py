"""Runs Ansible for a command: to render a template, or a playbook of the checkout or the collection.

Unlike `programs.run`, it keeps the user's directory, environment and terminal, which configure Ansible.
"""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import click

from primacy.cli import installation
from primacy.cli.errors import Failure, InventoryUnreadable
from primacy.cli.text import printable, progress
from primacy.common.wait import deadline

CHECKOUT = Path(__file__).resolve().parents[3]
PLAYBOOKS = CHECKOUT / "playbooks"
# In a checkout, it finds our plugins from any directory.
WITH_COLLECTION = (f"--playbook-dir={PLAYBOOKS}",) if (PLAYBOOKS / "collections").is_dir() else ()
# Ours first, because host_list would take its source for a host name.
INVENTORY_PLUGINS = "primacy.primacy.generation,amazon.aws.aws_ec2,host_list,script,auto,yaml,ini"
ACTION_PLUGINS = Path(__file__).with_name("action_plugins")
PLAYBOOK_S = 24 * 3600.0
QUIET = {"ANSIBLE_NOCOLOR": "1", "ANSIBLE_DISPLAY_OK_HOSTS": "1", "ANSIBLE_DEPRECATION_WARNINGS": "0"}
NAME_IT = "Name the cluster's inventory with -i or ANSIBLE_INVENTORY, and check your AWS credentials."


def render(
    statements: str, expression: str, args: Sequence[str], env: Mapping[str, str], timeout_s: float
) -> tuple[Any, str]:
    """Return the value of a Jinja expression, or None, and Ansible's output. `args` begin with a host."""
    with tempfile.TemporaryDirectory(prefix="primacy-") as private:
        file = Path(private) / "value.json"
        task = {"path": str(file), "value": f"{statements}{{{{ {expression} | to_json }}}}"}
        argv = [_program("ansible"), *args, "-m", "primacy_save_value", "-a", json.dumps(task)]
        all_env = {**os.environ, **QUIET, "ANSIBLE_ACTION_PLUGINS": str(ACTION_PLUGINS), **env}
        try:
            done = subprocess.run(argv, env=all_env, input=b"", capture_output=True, timeout=timeout_s)
        except subprocess.TimeoutExpired:
            message = f"Ansible did not read the inventory in {timeout_s:g} s"
            raise InventoryUnreadable("InventoryUnreadable", message, NAME_IT) from None

        output = (done.stderr + done.stdout).decode(errors="replace")
        if not file.exists():
            installation.raise_if_ansible_crashed(output)
            return None, output
        return json.loads(file.read_bytes()), output


def inventory_options(sources: Sequence[str]) -> list[str]:
    return [f"--inventory={source}" for source in sources]


def playbook_argv(name: str, sources: Sequence[str], *options: str) -> list[str]:
    """Return the command that runs a playbook such as `site` or `internal/agents`."""
    file = PLAYBOOKS / f"{name}.yml"
    playbook = str(file) if file.is_file() else f"primacy.primacy.{name.replace('/', '.')}"
    return [_program("ansible-playbook"), playbook, *inventory_options(sources), *options]


def play(
    name: str, sources: Sequence[str], *options: str, as_typed: bool = False, more_env: Mapping[str, str] = {}
) -> None:
    """Run a playbook, and name its plays. `as_typed`: use only the user's settings, and print every line."""
    own = {"ANSIBLE_NOCOLOR": "1", "ANSIBLE_INVENTORY_ENABLED": INVENTORY_PLUGINS}
    env = os.environ | own | {"ANSIBLE_STDOUT_CALLBACK": "ansible.builtin.default", **more_env}
    if PLAYBOOKS.is_dir() and (CHECKOUT / "ansible.cfg").is_file() and not Path("ansible.cfg").is_file():
        env.setdefault("ANSIBLE_CONFIG", str(CHECKOUT / "ansible.cfg"))
    process = subprocess.Popen(
        playbook_argv(name, sources, *options),
        env=None if as_typed else env,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        errors="replace",
    )
    with tempfile.NamedTemporaryFile("w+", prefix="primacy-", suffix=".log", delete=False) as log:
        with deadline(PLAYBOOK_S, process.terminate), process:
            begun = ""
            for line in process.stdout or ():
                log.write(line)
                if as_typed:
                    click.echo(printable(line.rstrip("\n")))
                elif found := re.match(r"PLAY \[(.*)\]", line):
                    begun = found[1]
                elif begun and line.startswith(("ok:", "changed:")):  # many plays have nothing to do
                    progress(f"  (dry run) {begun}" if "--check" in options else f"  {begun}")
                    begun = ""
        log.seek(0)
        output = log.read()
    if process.returncode:
        hint = f"Correct this, then repeat the command. {log.name} has the playbook's output."
        raise Failure("PlaybookFailed", f"playbooks/{name}.yml failed:\n{_reason(output)}", hint)
    Path(log.name).unlink()


def _program(name: str) -> str:
    if not (path := shutil.which(name, path=Path(sys.executable).parent) or shutil.which(name)):
        raise Failure("NotInstalled", "Ansible is not installed", f"Run: {installation.INSTALL_ANSIBLE}")
    if not PLAYBOOKS.is_dir():  # a checkout uses its own playbooks
        installation.warn_of_other_collection()
    return path


def _reason(output: str) -> str:
    """Return the last failure in a playbook's output, or else its end."""
    failures = re.findall(r"^(?:fatal|failed): .*?(?=^\S|\Z)", output, re.MULTILINE | re.DOTALL)
    return str(failures[-1] if failures else output[-2000:]).strip()[:4000]
