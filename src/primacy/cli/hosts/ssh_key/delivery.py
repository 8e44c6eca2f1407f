"""Changes a host's authorized keys: by SSH while it runs, and by user data while it is stopped.

Debian's AMI has neither EC2 Instance Connect nor the SSM agent. It has cloud-init, which reads the user data
at every boot, and runs a boot hook before sshd starts.
"""

from __future__ import annotations

import base64
import json
import re
import shlex
import uuid
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from primacy.cli.cluster.inventory import Host
from primacy.cli.cluster.keys import openssh
from primacy.cli.console.errors import Failure, Unreachable
from primacy.cli.hosts.ssh_key.keyring import Key
from primacy.controller.key_pair import fingerprint
from primacy_base.hosts import authorized_keys

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client

KEYS_FILE = "~{user}/.ssh/authorized_keys"
MARKER = "/var/lib/primacy-ssh-keys/{id}"
HOOK = "#cloud-boothook\n#!/bin/sh\n# Written by primacy rotate ssh-key\nexec "
# A shared connection would prove nothing about a key, and only the debug messages name the accepted one.
OPTIONS = ("-oControlPath=none", "-oBatchMode=yes", "-oLogLevel=DEBUG1", "-T")
Request = Mapping[str, Any]  # `declared`, `add` and `revoke` of `authorized_keys.update`


def accepts(host: Host, key: Key | None) -> bool:
    """True if this key logs in; for None, any that ssh offers, such as an agent's. Raises Unreachable."""
    _, log = _ssh(host, key, ["true"])
    if re.search(r"^Authenticated to ", log, re.MULTILINE):
        accepted = re.findall(r"Server accepts key: .*(SHA256:\S+)", log)
        return key is None or accepted[-1:] == [fingerprint(key.public)]
    if "Authentications that can continue" in log and re.search("Permission denied|Too many auth", log):
        return False
    raise Unreachable(host.name, f"SSH failed: {_reason(log)}")


def by_ssh(host: Host, key: Key | None, request: Request) -> None:
    """Raises Failure."""
    status, log = _ssh(host, key, ["sudo", "-n", "--", *_program(host, request)])
    if status:
        raise Failure("RemoteCommandFailed", f"{host.name}: cannot change authorized_keys: {_reason(log)}")


def by_user_data(ec2: EC2Client, host: Host, request: Request) -> None:
    """Have a stopped instance apply the request at its next boot. Raises Failure, or botocore's errors."""
    earlier = in_user_data(ec2, host)  # it may not have run yet
    superseded = {*earlier.get("add", ()), *earlier.get("revoke", ())}.difference(request["add"])
    merged = {
        **request,
        "revoke": sorted(superseded.union(request.get("revoke", ()))),
        "marker": MARKER.format(id=uuid.uuid4().hex),
    }
    hook = f"{HOOK}{shlex.join(_program(host, merged))}\n"
    ec2.modify_instance_attribute(InstanceId=host.instance_id, UserData={"Value": hook.encode()})


def in_user_data(ec2: EC2Client, host: Host) -> Request:
    """Return the request in the instance's user data, if any. Raises Failure if that is someone else's."""
    found = ec2.describe_instance_attribute(InstanceId=host.instance_id, Attribute="userData")
    text = base64.b64decode(found.get("UserData", {}).get("Value", "")).decode(errors="replace")
    if not text:
        return {}
    if not text.startswith(HOOK):
        raise Failure(
            "RotationRefused", f"{host.name}: it has other user data, so only SSH can change its keys"
        )
    return dict(json.loads(shlex.split(text.removeprefix(HOOK))[-1]))


def _program(host: Host, request: Request) -> list[str]:
    """Return the command. cloud-init has given the launch key to root too, with a forced command."""
    options = openssh("ssh", "-G", *host.ssh_arguments, "--", host.address)
    user = re.search(r"^user (.+)$", options.stdout, re.MULTILINE)
    if not user:
        raise Unreachable(host.name, f"ssh rejects the inventory's options: {_reason(options.stderr)}")
    files = [KEYS_FILE.format(user=name) for name in dict.fromkeys([user[1], "root"])]
    source = Path(authorized_keys.__file__).read_text()
    return ["python3", "-ISc", source, json.dumps({**request, "files": files})]


def _ssh(host: Host, key: Key | None, argv: Sequence[str]) -> tuple[int, str]:
    """Return the exit status and the log. `key` is offered first."""
    first = ("-i", str(key.file), "-oIdentitiesOnly=yes", "-oIdentityAgent=none") if key else ()
    options = (*OPTIONS, *first, *host.ssh_arguments, f"-oConnectTimeout={host.connect_timeout_s:.0f}")
    try:
        done = openssh("ssh", *options, "--", host.address, shlex.join(argv))
    except OSError as error:
        raise Unreachable(host.name, str(error)) from None
    return done.returncode, done.stderr


def _reason(log: str) -> str:
    noise = ("debug1:", "Transferred:", "Bytes per second:", "Connection closed by UNKNOWN", "kex_exchange")
    lines = [line.strip() for line in log.splitlines() if line.strip() and not line.startswith(noise)]
    return lines[-1] if lines else "the connection was closed"
