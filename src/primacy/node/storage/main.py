"""Run by failover-storage.timer on every node. Needs no lease: a node modifies only its own volume.

Every request names an absolute size, derived from what EC2 reports, so a run may be killed at any point.
"""

from __future__ import annotations

import contextlib
import os
import time
from pathlib import Path
from typing import TYPE_CHECKING

from failover_agent.adapters.aws import client as aws
from failover_agent.errors import AgentError
from primacy.node.arguments import Parser
from primacy.node.control_client import ControlClient
from primacy.node.storage import settings as settings_file
from primacy.node.storage import volumes
from primacy.node.storage.decision import GIB, HOUR_S, Sample, clone_needs_bytes, decide, primary_of
from primacy.node.storage.settings import Settings, State
from primacy_base.common import records
from primacy_base.common.errors import Failure
from primacy_base.common.logfmt import log
from primacy_base.hosts import filesystem

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client

TIMEOUT_S = 10.0
DEVICE_TIMEOUT_S = 20.0  # after which the next run grows the file system


def run(settings: Settings, ec2: EC2Client, primary: str, needs_bytes: int = 0) -> State:
    """Grow the volume if it is due, then the file system. `primary` is empty if it is unknown."""
    own, problems = settings.volumes[settings.node], {}
    size_gib, sizes = filesystem.device_bytes(settings.device) // GIB, {}
    try:
        sizes = volumes.sizes_gib(ec2, own, settings.volumes.get(primary, ""))
    except AgentError as error:
        problems["ebs"] = str(error)
    size_gib = max(size_gib, sizes.get(own, 0))
    # Without an agent this node counts as a standby, because a restore may run.
    now = _sample(settings, size_gib, is_standby=primary != settings.node)
    earlier = records.load_or_default(State, Path(settings.state)).samples
    samples = [*(s for s in earlier if now.at - s.at <= HOUR_S), now]
    primary_gib = sizes.get(settings.volumes.get(primary, ""), 0)
    growth = decide(samples, size_gib, primary_gib, settings.max_gib, needs_bytes)
    if growth and not problems:
        try:
            volumes.grow(ec2, own, growth.size_gib)
        except AgentError as error:
            problems["ebs"] = str(error)
        else:
            log("volume-modified", from_gib=size_gib, to_gib=growth.size_gib, why=growth.why)
            size_gib = growth.size_gib
            filesystem.await_device(settings.device, size_gib, DEVICE_TIMEOUT_S)
    try:
        if filesystem.grow(settings.device, Path(settings.marker)):
            log("filesystem-grown", to_gib=filesystem.filesystem_bytes(settings.device) // GIB)
    except filesystem.CannotGrow as error:
        problems["filesystem"] = str(error)
    state = State(time.monotonic(), size_gib, settings.max_gib, problems, samples)
    records.save(Path(settings.state), state, mode=0o644)
    return state


def _sample(settings: Settings, size_gib: int, *, is_standby: bool) -> Sample:
    # Space that the file system has yet to claim counts as free, or a volume would grow again and again.
    unclaimed = max(0, size_gib * GIB - filesystem.filesystem_bytes(settings.device))
    usage = os.statvfs(settings.mount)
    used, free = (usage.f_blocks - usage.f_bfree) * usage.f_frsize, usage.f_bavail * usage.f_frsize
    return Sample(time.monotonic(), used, free + unclaimed, is_standby)


def _ask_agent(settings: Settings) -> tuple[str, int]:
    """Return the primary, and the free space that this node's clone waits for."""
    with contextlib.suppress(AgentError):
        status = ControlClient(Path(settings.agent)).cluster()
        return primary_of(status), clone_needs_bytes(status, settings.node)
    return "", 0


def main() -> None:
    """Grow this node's data volume if it is due, and the file system on it."""
    parser = Parser(description=main.__doc__)
    parser.add_argument("--settings", type=Path, default=settings_file.PATH, help="the settings file")
    parser.add_argument("--check", action="store_true", help="only verify that EC2 would allow it")
    args = parser.parse_args()
    try:
        settings = settings_file.load(args.settings)
        ec2 = aws.client(
            "ec2",
            region=settings.region,
            endpoint_url=settings.endpoint_url,
            timeout_s=TIMEOUT_S,
            credentials=aws.CredentialsAhead(),
        )
        if args.check:
            volumes.prove_may_grow(ec2, settings.volumes[settings.node])
        elif problems := run(settings, ec2, *_ask_agent(settings)).problems:
            raise Failure("StorageNotGrown", "\n".join(problems.values()))
    except (filesystem.CannotGrow, OSError) as error:
        raise Failure("StorageNotGrown", str(error)) from error
