"""Runs the project's playbooks for a command, from a checkout or from the installed collection."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from primacy.cli.errors import Failure

CHECKOUT = Path(__file__).resolve().parents[4]
# Ours first, because host_list would take its source for a host name.
INVENTORY_PLUGINS = "primacy.primacy.generation,amazon.aws.aws_ec2,host_list,script,auto,yaml,ini"
Say = Callable[[str], None]


def play(
    name: str, sources: Sequence[str], variables: Mapping[str, object], say: Say, limit: str = ""
) -> None:
    """Run a playbook such as `site` or `internal/agents`, and report its plays. Raises Failure."""
    environment = os.environ | {"ANSIBLE_NOCOLOR": "1", "ANSIBLE_INVENTORY_ENABLED": INVENTORY_PLUGINS}
    environment["ANSIBLE_STDOUT_CALLBACK"] = "ansible.builtin.default"
    playbook = CHECKOUT / "playbooks" / f"{name}.yml"
    if playbook.is_file() and (CHECKOUT / "ansible.cfg").is_file() and not Path("ansible.cfg").is_file():
        environment.setdefault("ANSIBLE_CONFIG", str(CHECKOUT / "ansible.cfg"))
    command = [
        shutil.which("ansible-playbook", path=Path(sys.executable).parent) or "ansible-playbook",
        str(playbook) if playbook.is_file() else f"primacy.primacy.{name.replace('/', '.')}",
        *(f"--inventory={source}" for source in sources),
        f"--extra-vars={json.dumps(variables)}",
        *([f"--limit={limit}"] if limit else []),
    ]
    with tempfile.NamedTemporaryFile("w+", prefix="primacy-", suffix=".log", delete=False) as log:
        with subprocess.Popen(
            command,
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            errors="replace",
        ) as process:
            begun = ""
            for line in process.stdout or ():
                log.write(line)
                if found := re.match(r"PLAY \[(.*)\]", line):
                    begun = found[1]
                elif begun and line.startswith(("ok:", "changed:")):  # many plays have nothing to do
                    say(f"  {begun}")
                    begun = ""
        log.seek(0)
        output = log.read()
    if process.returncode:
        raise Failure(
            f"playbooks/{name}.yml failed:\n{reason(output)}",
            hint=f"Correct this, then repeat the command. {log.name} has the playbook's output.",
        )
    Path(log.name).unlink()


def reason(output: str) -> str:
    """Return the last failure in a playbook's output, or else its end."""
    failures = re.findall(r"^(?:fatal|failed): .*?(?=^\S|\Z)", output, re.MULTILINE | re.DOTALL)
    return str(failures[-1] if failures else output[-2000:]).strip()[:4000]
