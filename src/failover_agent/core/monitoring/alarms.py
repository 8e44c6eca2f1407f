"""The alarms of a node: what each means, what the agent does about it, and what a person does. Pure data.

An alarm comes at half of the limit, before anything is done. `liveness` tells which are on.
"""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Alarm:
    meaning: str
    agent: str  # what the agent does by itself
    do: str


ALARMS = {
    "probes-silent": Alarm(
        "The agent's own checks of PostgreSQL and its disks do not run.",
        "Nothing, and it would not notice any of the other alarms.",
        "Run `systemctl restart failover-agent`. PostgreSQL goes on meanwhile.",
    ),
    "no-progress": Alarm(
        "No client commits and no new session gets in. Slow is not stuck: one commit or one new session ends"
        " the alarm, and a server whose connection slots are all taken still answers.",
        "After `stuck_after_s` (10 s with `balanced`) it kills PostgreSQL and hands over, if an idle standby"
        " has everything.",
        "Find out why: memory, locks, `journalctl -u primacy-postgresql`.",
    ),
    "no-new-sessions": Alarm(
        "Open sessions commit, and no new session gets in: the postmaster is stopped, or cannot start"
        " processes.",
        "Nothing.",
        "Run `failoverctl switchover`.",
    ),
    "storage-hung": Alarm(
        "A small write to the data volume, or to the WAL's own, does not come back.",
        "A primary kills PostgreSQL as far as the kernel allows and gives the lease to a standby, within 15 s"
        " with `balanced`, unless WAL still reaches the volume. If no standby answers it keeps the lease, and"
        " clients wait.",
        "In EC2 look at the volume's status check (`impaired`) and its throughput limits. The node comes back"
        " by itself when the volume answers.",
    ),
    "storage-slow": Alarm(
        "A small write to the data volume, or to the WAL's own, takes seconds.",
        "Nothing yet: see `storage-hung`.",
        "In EC2 look at the volume's status check (`impaired`) and its throughput limits.",
    ),
    "disk-full": Alarm(
        "The data volume has less than 32 MiB free.",
        "It deletes the file `ballast` beside the data directory, so that PostgreSQL can go on and be stopped"
        " in order, and hands over if a standby has room (128 MiB and its own ballast). If none has,"
        " writes fail here, or PostgreSQL stops and starts again. The agent makes the ballast anew as soon as"
        " there is room, and that ends the alarm.",
        "Make room: remove the `*.kept-*` and `diverged/*` folders beside the data directory that nobody"
        " needs any more, or make the volume bigger, then run `resize2fs` (there is no partition to grow)."
        " Never delete anything in `pg_wal`.",
    ),
}
