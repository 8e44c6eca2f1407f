"""Take the playbook lock for an ansible-playbook process, renew it, and release it when that process ends.

Usage: lock_keeper.py REQUEST, a JSON object with the fields of `Request`. It prints {"state", "message"} and
closes its output. If the state is `held` it keeps running, until the process ends or it receives SIGTERM.
plugins/action/playbook_lock.py starts it.
"""

from __future__ import annotations

import contextlib
import getpass
import json
import os
import signal
import socket
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass

from failover_agent.core.lease.turns import partition_key
from primacy.controller import aws, replicas
from primacy.controller.aws import code_of
from primacy.controller.playbook_lock import TTL_S, Lock, Run, Seen
from primacy_base.common import processes
from primacy_base.common.errors import Failure
from primacy_base.inventory import releases

RENEW_S = TTL_S / 4
RETRY_S = 2
POLL_S = 0.25
RENEWALS_PER_HOLD = 40  # the replicas' hold lasts hours
# A table with other keys is foreign, which the role `ownership` refuses.
NO_TABLE = ("ResourceNotFoundException", "ValidationException")


@dataclass(frozen=True, slots=True)
class Request:
    region: str
    table: str
    cluster: str
    playbook: str
    process: str  # processes.name of ansible-playbook
    deletes_lock: bool = False  # teardown.yml deletes the cluster's items, and perhaps the table
    renew_s: float = RENEW_S
    generation: int = 1  # of the nodes that the run changes


def take(lock: Lock, generation: int = 1, *, may_be_later: bool = False) -> tuple[str, str]:
    """Return the state (held, taken, no-table or unavailable) and a message for the user.

    Raises Failure if the cluster is too old for this release to change it. `may_be_later`: the generation is
    the one that this controller saw last, and another may have made a blue/green upgrade since.
    """
    try:
        _require_recent_agents(lock, generation, may_be_later)
        other = lock.take()
    except aws.ERRORS as error:
        if code_of(error) in NO_TABLE:
            return "no-table", ""
        return "unavailable", (
            f"LockUnavailable: cannot take the playbook lock of '{lock.cluster}' in the table {lock.table}:"
            f" {error}."
        )
    if other is None:
        return "held", ""
    return "taken", (
        f"ClusterLocked: {describe(other)} is changing the cluster '{lock.cluster}'. Nothing was changed."
        " HINT: wait for that run or interrupt it, then repeat the command. If its controller is gone,"
        f" the lock expires in {max(other.expires - other.now, 0)} s."
    )


def _require_recent_agents(lock: Lock, generation: int, may_be_later: bool) -> None:
    """A lease outlives its nodes, and names the generation to which it has given the clients (T1)."""
    lease = lock.dynamodb.get_item(
        TableName=lock.table,
        Key={"cluster": {"S": partition_key(lock.cluster, generation)}, "item": {"S": "lease"}},
        ConsistentRead=True,
    ).get("Item", {})
    given_to = int(lease.get("given_to", {}).get("N", 0))
    if may_be_later and given_to > generation:
        _require_recent_agents(lock, given_to, may_be_later)
    elif refusal := releases.cluster_refusal(lock.cluster, lease.get("agent", {}).get("S", "")):
        raise refusal


def keep(lock: Lock, request: Request, is_done: Callable[[], bool] = lambda: False) -> None:
    """Renew the lock until the run ends or `is_done`, and terminate a run that has lost it.

    A run whose renewals fail continues, because an outage of DynamoDB must not stop a repair.
    """
    renewed = tried = time.time()  # unlike the monotonic clock, this one counts a laptop's sleep
    wait_s = request.renew_s
    has_warned = False
    renewals = 0
    while processes.is_running(request.process) and not is_done():
        time.sleep(POLL_S)
        if 0 <= time.time() - tried < wait_s:
            continue
        tried = time.time()
        try:
            instead = lock.renew()
        except aws.ERRORS as error:
            if request.deletes_lock and code_of(error) in NO_TABLE:
                return
            wait_s = min(RETRY_S, request.renew_s)
            if tried - renewed > TTL_S and not has_warned:
                has_warned = True
                processes.tell(
                    request.process,
                    f"[WARNING]: LockNotRenewed: the playbook lock of '{lock.cluster}' has expired: {error}."
                    " This run continues. HINT: make sure that no other playbook is started meanwhile.",
                )
            continue
        if instead is None:
            renewed = tried
            wait_s = request.renew_s
            has_warned = False
            renewals += 1
            if renewals % RENEWALS_PER_HOLD == 0:
                with contextlib.suppress(*aws.ERRORS):
                    replicas.extend(lock.dynamodb, lock.table, lock.cluster)
            continue
        if instead.holder or not request.deletes_lock:
            _terminate(lock, instead)
        return


def _terminate(lock: Lock, instead: Seen) -> None:
    why = (
        f"{describe(instead)} has it now" if instead.holder else "it was deleted, or another run has used it"
    )
    if processes.is_running(lock.run.process):
        processes.tell(
            lock.run.process,
            f"[ERROR]: LockLost: this run is terminated, because it no longer has the playbook lock of"
            f" '{lock.cluster}': {why}. HINT: repeat the command; it continues where it stopped.",
        )
        with contextlib.suppress(ProcessLookupError):
            os.kill(processes.pid_of(lock.run.process), signal.SIGTERM)


def describe(seen: Seen) -> str:
    assert seen.holder is not None, "only a lock that exists has a holder"
    run = seen.holder
    since = time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(seen.since))
    return f"{run.playbook} ({run.user}@{run.host}, process {processes.pid_of(run.process)}, since {since})"


def _user() -> str:
    try:
        return getpass.getuser()
    except (KeyError, OSError):  # a container's user may have no name
        return str(os.getuid())


def lock_for(request: Request) -> Lock:
    run = Run(_user(), socket.gethostname(), request.playbook, processes.scope(), request.process)
    dynamodb = aws.client("dynamodb", request.region, aws.profile(5, 10, attempts=3))  # less than the TTL
    return Lock(dynamodb, request.table, request.cluster, run)


def main() -> None:
    request = Request(**json.loads(sys.argv[1]))
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    try:
        lock = lock_for(request)
        state, message = take(lock, request.generation)
    except Failure as failure:  # the run could not work without a lock either
        print(json.dumps({"state": "refused", "message": str(failure)}))
        return
    try:
        print(json.dumps({"state": state, "message": message}), flush=True)
        for stream in (sys.stdout, sys.stderr):
            os.dup2(os.open(os.devnull, os.O_WRONLY), stream.fileno())
        if state == "held":
            keep(lock, request)
    finally:
        if state == "held":
            with contextlib.suppress(*aws.ERRORS):  # then the lock expires
                lock.release()


if __name__ == "__main__":
    main()
