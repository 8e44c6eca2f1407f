"""The temporary instance of an extraction: its launch, the work on it, and its termination.

The instance has a shutdown scheduled at all times, which terminates it. Only this process postpones that.
"""

from __future__ import annotations

import contextlib
import json
import math
import signal
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

from primacy.cli.cluster import inventory, lasting
from primacy.cli.cluster.connection import Cluster, Host, close_channel
from primacy.cli.cluster.remote import NODE_PROGRAM, Json
from primacy.cli.console.errors import Failure, Interrupted, Unreachable
from primacy.cli.console.text import note, progress
from primacy.cli.playbook.run_ansible import play
from primacy.cli.playbook.screen import Screen
from primacy.node.backup.extract.files import ARCHIVE
from primacy.node.backup.served.periods import split
from primacy_base.common import units, wait
from primacy_base.common.jobs import Job
from primacy_base.common.ownership import tag_of

PROGRAM = (NODE_PROGRAM, "extract")
SETUP_LIMIT_H = 1
UNATTENDED_MIN = 30
POSTPONE_EVERY_S = 60.0
UNREACHABLE_S = 600.0
POLL_S = 2.0
SHOW_S = 5.0
SILENT_S = 60.0
PUT_S = 600.0
CHUNK_BYTES = 1 << 20
RUN_TAG = "primacy:proof-run"
PUT = 'mkdir -p "${0%/*}" && gunzip > "$0"'
POSTPONE = f'said=$(shutdown --no-wall -P +{UNATTENDED_MIN} 2>&1) || echo "$said"'
SIZE = 'stat --format=%s "$0" 2>/dev/null || echo 0'


class Instance(Cluster):
    """The connection to the instance, which is in no inventory. A lost one is opened again."""

    def __init__(self, host: Host, directory: str, bin_dir: str) -> None:
        super().__init__()
        self._host = host
        self._directory = directory
        self._bin_dir = bin_dir
        self._postponed_at = -math.inf

    @property
    def hosts(self) -> list[Host]:
        return [self._host]

    def dump(self, request: Json, screen: Screen) -> Json:
        """Restore and dump, and show the progress. The program ends if it stalls. Raises Failure."""
        directory = self._directory
        paths = {"directory": directory, "bin_dir": self._bin_dir, "config": f"{directory}/pgbackrest.conf"}
        job = Job("primacy-extract", (*PROGRAM, "dump", json.dumps(request | paths)), user="postgres")

        def show(lines: list[str]) -> None:
            self._postpone_shutdown()
            for line in lines:
                screen.phase(f"  {line}")
            if size := int(self._output(["sh", "-c", SIZE, self.path(ARCHIVE)])):
                screen.running(f"the archive has {units.size(size)}")

        self._postpone_shutdown()
        try:
            outcome = lasting.run_job(self, self._host, job, show, reconnect_s=UNREACHABLE_S, call_s=SHOW_S)
        except Unreachable as error:
            raise Failure("ExtractFailed", error.message, "Repeat the command.") from None

        if not outcome.answer:
            message = f"the restore ended without a result, after: {''.join(outcome.log[-1:])}"
            hint = "For more memory or space, set prove_backup_instance_type or prove_backup_volume_gib."
            raise Failure("ExtractFailed", message, hint)
        return lasting.answer_of_job(outcome)

    def path(self, name: str) -> str:
        return f"{self._directory}/{name}"

    def put(self, name: str, compressed: bytes) -> None:
        """Write a file for the user postgres from its gzip. Raises Failure."""
        self._postpone_shutdown()
        self._output(
            ["runuser", "-u", "postgres", "--", "env", "--chdir=/", "sh", "-c", PUT, self.path(name)],
            compressed,
            PUT_S,
        )

    def read(self, name: str, offset: int) -> Iterator[bytes]:
        """Yield a result file from an offset on, until it or the connection ends. Raises Unreachable."""
        channel = self.link(self._host).start(["tail", f"--bytes=+{offset + 1}", f"{self._directory}/{name}"])
        channel.settimeout(SILENT_S)
        try:
            while chunk := channel.recv(CHUNK_BYTES):
                self._postpone_shutdown()
                yield chunk
        except (OSError, EOFError):
            raise Interrupted(self._host.name, "the connection was lost") from None
        finally:
            close_channel(channel)

    def _postpone_shutdown(self) -> None:
        if time.monotonic() - self._postponed_at > POSTPONE_EVERY_S:
            if why := self._output(["sh", "-c", POSTPONE]).strip():
                note(f"could not schedule the temporary instance's shutdown: {why}")
            self._postponed_at = time.monotonic()

    def _output(self, argv: Sequence[str], stdin: bytes | str = "", timeout_s: float = SILENT_S) -> str:
        """Run a command that can be repeated. A tunnel lasts at most an hour."""
        why = ""
        for _ in wait.poll(UNREACHABLE_S, every_s=POLL_S):
            try:
                done = self.run(self._host, argv, timeout_s, stdin)
            except Unreachable as error:
                if not why:
                    note(f"{error.message}; trying again for {units.duration(UNREACHABLE_S)}")
                why = error.message
                continue
            if done.ok:
                return done.stdout
            why = f"{self._host.name}: {done.error_line}"
            break
        raise Failure("ExtractFailed", why, "Repeat the command.")


@contextlib.contextmanager
def launched(cluster: Cluster, plan: Json, beside: Host) -> Iterator[Instance]:
    """Yield a new instance in a node's subnet, and terminate it however the block ends. Raises Failure."""
    run = str(time.time())
    with contextlib.ExitStack() as stack:
        for number in (signal.SIGTERM, signal.SIGHUP):
            if signal.getsignal(number) != signal.SIG_IGN:  # as under nohup
                before = signal.signal(number, lambda received, _: sys.exit(128 + received))
                stack.callback(signal.signal, number, before)

        stack.callback(_terminate, cluster, run)  # before the launch, which may fail halfway
        instance = _set_up(cluster, plan, beside, run)
        stack.callback(instance.close)
        yield instance


def generation_of(cluster: Cluster, plan: Json) -> int:
    """Return the generation whose backups the plan uses."""
    stanza = plan.get("stanza", cluster.name)
    return 1 if stanza == cluster.name else split(stanza)[1]


def _set_up(cluster: Cluster, plan: Json, beside: Host, run: str) -> Instance:
    with tempfile.TemporaryDirectory(prefix="primacy-") as private:
        file = Path(private, "instance.json")
        request = {
            "stanza": plan["stanza"],
            "target": plan.get("archived_target", plan["target"]),
            "generation": generation_of(cluster, plan),
            "version": plan.get("major_version", ""),
            "node": beside.name,
            "variables": [name for name in inventory.VARIABLES if name.startswith("ansible_")],
            "file": str(file),
        }
        extra = {
            "prove_backup__extract": request,
            "prove_backup__began": run,
            "prove_backup_limit_h": SETUP_LIMIT_H,
            "check_allows_two_generations": True,  # it changes no node
        }
        play("internal/extract", cluster.inventory, "-e", json.dumps(extra))
        described = json.loads(file.read_text())

    host = inventory.host_of("the temporary instance", described["variables"])
    return Instance(host, described["directory"], described["bin_dir"])


def _terminate(cluster: Cluster, run: str) -> None:
    """Terminate this run's instance, and name those of other extractions."""
    from primacy.controller import aws  # slow to import

    filters = (
        aws.where("tag:primacy:proof", cluster.name),
        aws.where("tag:Name", f"{cluster.name}-extract"),
        aws.where("instance-state-name", "pending", "running", "stopping", "stopped"),
    )
    ends = f"terminates itself within {SETUP_LIMIT_H * 60} minutes"

    try:
        ec2 = aws.client("ec2", cluster.region)
        runs = {one["InstanceId"]: tag_of(one, RUN_TAG) for one in aws.instances(ec2, Filters=filters)}
        ours = [instance_id for instance_id, its_run in runs.items() if its_run == run]
        if ours:
            ec2.terminate_instances(InstanceIds=ours, Force=True)
    except aws.ERRORS as error:
        note(f"could not terminate the instance {cluster.name}-extract, which {ends}: {error}")
        return

    for instance_id in runs:
        if instance_id in ours:
            progress(f"Terminated the temporary instance {instance_id}.")
        else:
            note(f"{instance_id} belongs to another extraction. If that was killed, the instance {ends}")
