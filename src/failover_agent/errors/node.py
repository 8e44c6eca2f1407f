"""Node-level errors: configuration, gate, PostgreSQL, data directory and host."""

from __future__ import annotations

from primacy_base.common.errors import AgentError

# The configuration.


class ConfigRefused(AgentError):
    """`agent.yml` is invalid. The agent did not start, or the playbook did not install the file."""

    remedy = "Correct the inventory and run `primacy apply`. `failoverctl check-config` validates a file."


class TimingsImpossible(ConfigRefused):
    """The timings are inconsistent: they could allow two primaries or cause needless failovers."""

    remedy = "Use an unmodified profile, or adjust the values until the inequality in the message holds."


class AlreadyRunning(ConfigRefused):
    """Another agent process is running on this node."""

    remedy = "Start the agent only through systemd: `systemctl restart failover-agent`."


class CannotListen(AgentError):
    """The agent could not open one of its sockets."""

    remedy = "Find the process that uses the port: `ss -ltnp`."


class FileNotWritten(AgentError):
    """The agent could not write one of its files to disk."""

    remedy = "Check `df` and `journalctl -k`: the volume is full, read-only or failing."


# The gate.


class GateFailed(AgentError):
    """The kernel rejected a change to the gate, the nftables table in front of PostgreSQL.

    If the agent can neither close nor restore the gate, it kills PostgreSQL if that might accept writes, and
    another node takes over (`event=gate-lost`).
    """

    remedy = "Repair nftables on this node first: `nft list ruleset`, `systemctl status failover-gate`."


class GateDisturbed(GateFailed):
    """Another program changed or removed the gate's nftables table.

    The agent restores it in the closed state, and opens it at the next lease renewal.
    """

    remedy = (
        "Find out what ran `nft flush ruleset` or restarted `nftables.service`. Keep your own rules in"
        " separate tables, and load them without a flush."
    )


# PostgreSQL.


class PostgresFailed(AgentError):
    """PostgreSQL or one of its utilities reported an error, or did not respond in time."""

    remedy = "Check `journalctl -u primacy-postgresql` and the disk."


class RewindNotBegun(PostgresFailed):
    """A rewind failed before it changed anything. The data directory is intact."""

    remedy = "Nothing: the agent retries. The message gives the reason, such as a lack of disk space."


class RewindPostponed(RewindNotBegun):
    """A rewind waits for its source or its host. The data is intact, and this never leads to a clone."""

    remedy = "The agent retries. If this persists, `primacy doctor --node NODE` checks the source's logins."


class SourceUnavailable(PostgresFailed):
    """The source of a rewind or a clone refuses a connection, or has lost it. The agent waits for it."""

    remedy = "The agent retries. If this persists, `primacy doctor --node NODE` checks the source's logins."


class ArchiveUnavailable(PostgresFailed):
    """A rewind or a clone needs the backup repository, which fails. The agent waits, then does without."""

    remedy = "The agent retries. If this persists, `primacy backup status` shows if S3 is reachable."
    patience_s = 600.0  # how long it is worth waiting for the repository


class NoRoomForClone(PostgresFailed):
    """This node must be cloned, and the copy would not fit. The agent waits, and starts it once it does."""

    remedy = (
        "Enlarge the volume; storage autoscaling does that for the data volume. Or remove `*.kept-*` and"
        " `diverged/*` next to the data directory. The old data directory is kept beside the copy. If the"
        " primary has all that you need, `primacy reinit NODE --delta` restores a backup over it instead."
    )
    needs_bytes = 0  # of free space on the data volume; 0: only another volume is too small


class ReplayHeld(AgentError):
    """This standby receives WAL, but replay is paused because a setting is lower than on the primary.

    A failover to this node takes longer, because PostgreSQL must restart first.
    """

    remedy = "Run `systemctl stop primacy-postgresql` here. The agent restarts it with the primary's value."


class WalNotArchived(AgentError):
    """`archive_command` fails or hangs. WAL accumulates on the primary and is unavailable for restores."""

    remedy = (
        "`journalctl -u primacy-postgresql` shows the command's output. Once it works again, PostgreSQL"
        " archives the backlog. Never delete files in `pg_wal`."
    )


class LogicalSlotsAtRisk(AgentError):
    """A standby lacks some of the primary's logical slots. If it is promoted, consumers must start over."""

    remedy = (
        "From PostgreSQL 17 on, a standby gets a slot within seconds, but perhaps only once its consumer"
        " advances, so start or repair that. Otherwise, look for `synchroniz` in `primacy logs --all`: a slot"
        " of the same name that was created on the standby must be dropped."
        " Before PostgreSQL 17, stop writing, let the consumers catch up, switch over, and recreate the"
        " slots."
    )


class LogicalSlotsLost(AgentError):
    """A switchover was refused, because it would lose logical replication slots without consent."""

    remedy = (
        "From PostgreSQL 17 on, see `primacy explain LogicalSlotsAtRisk`. To accept that their consumers"
        " must resynchronize, add --lose-logical-slots, or -e update_lose_logical_slots=true for a playbook;"
        " if the command has no such option, run `primacy switchover --lose-logical-slots`."
    )


class SubscriptionDisabled(AgentError):
    """A failover may have lost changes that a subscription had confirmed, so the new primary disabled it.

    Its publisher does not send those changes again.
    """

    remedy = (
        "Drop the subscription, empty its tables, and subscribe again. Enable it instead only if its tables"
        " lack no change that the publisher made before the failover."
    )


class LoginRefused(SourceUnavailable):
    """An internal role cannot log in to another node, whose PostgreSQL is unreachable or rejects it."""

    remedy = "Check that PostgreSQL is running there, then its `pg_hba.conf` and the role's privileges."


class PasswordRefused(LoginRefused):
    """The password in `/etc/primacy/secrets` does not match the role's. It is never printed."""

    remedy = (
        "Run `primacy apply` on the controller to distribute the same secret to every node. The primary's"
        " agent then sets the role's password within 10 s."
    )


class PublishedLoginRefused(AgentError):
    """A login that applications were given is missing, has NOLOGIN, has expired, or has another password."""

    remedy = (
        "Run `primacy apply` on the controller. For a rotated role, run `systemctl start failover-rotation`"
        " on the primary."
    )


class TablespaceFolderMissing(PostgresFailed):
    """The primary has a tablespace whose directory does not exist on this node.

    PostgreSQL exits when it replays `CREATE TABLESPACE`, and cannot start until the directory exists.
    """

    remedy = "Create the directory on every node, as on the primary. If it has a volume, mount that first."


# The data directory.


class DataDirectoryRefused(AgentError):
    """The data directory is incomplete or belongs to another cluster. The agent does not touch it."""

    remedy = "Move the directory aside (`mv DIR DIR.aside`). The node then clones the primary."


class ForeignDataDirectory(DataDirectoryRefused):
    """The data directory and the lease belong to different clusters. The agent keeps PostgreSQL stopped."""

    remedy = (
        "If the wrong volume is attached, attach the right one. If the data is not needed, move the"
        " directory aside; the node then clones the primary. If two clusters share a name, change"
        " `primacy_cluster` for one of them."
    )


class HalfClonedDirectory(DataDirectoryRefused):
    """A clone was interrupted. The directory has no control file, so PostgreSQL cannot start on it."""

    remedy = "Move the directory aside (`mv DIR DIR.aside`). The node then clones the primary."


class HalfRewoundDirectory(DataDirectoryRefused):
    """A rewind or `reinit --delta` was interrupted while it overwrote data, which must never start."""

    remedy = "Nothing: as soon as there is a primary, the agent clones it again."


class DataDirectoryDamaged(DataDirectoryRefused):
    """PostgreSQL's control file cannot be read, or its checksum is wrong."""

    remedy = (
        "If another node is the primary, run `primacy reinit NODE`, with --accept-single-copy if no other"
        " standby is streaming. It keeps the damaged directory."
    )


# The host.


class ClocksApart(AgentError):
    """This host's clock differs from DynamoDB's or another node's by more than 5 s.

    The lease is not affected, but certificates, request signatures and log timestamps are.
    """

    remedy = "Check `timedatectl` and `chronyc tracking` on both hosts."


class ClockRateUnbound(AgentError):
    """The time service may change this clock's rate by more than the lease tolerates.

    chrony lacks Primacy's limits or has not been restarted since they were written, or another service sets
    the clock. Two nodes could briefly accept writes while a clock is being corrected.
    """

    remedy = "Run `primacy apply`, or the command in the hint."


class CertificateUnfit(AgentError):
    """A certificate has expired, expires within 14 days, or does not match the CA, the key or the node."""

    remedy = "Run `primacy apply` on the controller to issue and install new certificates."


class NodeAlarm(AgentError):
    """This node raised an alarm: PostgreSQL is not making progress, or a volume is hung or full."""

    remedy = "Run `primacy explain NAME` with the alarm's name, for example `disk-full`."


class DiskNearlyFull(AgentError):
    """A volume that PostgreSQL or the agent writes to has less than 10% free space."""

    remedy = (
        "Enlarge the volume, or remove the `*.kept-*` and `diverged/*` directories next to the data"
        " directory if you no longer need them; the agent never does. Never delete files in `pg_wal`."
    )


class UnitDown(AgentError):
    """A required systemd unit is not running."""

    remedy = "Check `systemctl status UNIT` and `journalctl -u UNIT`."


class CheckTookTooLong(AgentError):
    """A check of `doctor` did not finish within 30 s: the component that it checks is hung."""

    remedy = "Look for a hung disk, or a network that drops packets."


class ServiceDegraded(AgentError):
    """An alert says that new connections fail, a network or a volume is slow, or commits have no standby."""

    remedy = "`primacy explain NAME` with the alert's name gives its remedy."


class StoreSlow(AgentError):
    """DynamoDB answers, but so slowly that lease renewals and a failover are delayed."""

    remedy = "Keep all nodes running. If only one node reports it, check that node's network and load."


class SnapshotUnreadable(AgentError):
    """The file given to `failoverctl explain --snapshot` cannot be read, or is not a saved decision."""

    remedy = "`primacy history` names each snapshot and its node. Only root can read the files."


class NoMonitor(AgentError):
    """The monitor on this node does not respond, or refuses the request. Failover does not depend on it."""

    remedy = "Run `systemctl status failover-monitor`. If there is no such unit, run `primacy apply`."


class NoAgent(AgentError):
    """The agent on this node does not respond on its control socket."""

    remedy = "Run `systemctl status failover-agent`. Only root can connect to the socket."


class UpgradeRefused(AgentError):
    """The cluster is not ready for a major upgrade. Nothing was changed."""

    remedy = (
        "Correct what the message names for each node, and run `primacy upgrade` again on the controller."
    )


class UpgradeUnderWay(AgentError):
    """This node's data is of the old major version: an upgrade is in progress, or the node was held back."""

    remedy = (
        "The agents finish or undo an upgrade by themselves, and `failoverctl upgrade` shows the progress. A"
        " node that was held back stays stopped until `primacy upgrade` lets it join."
    )


class UpgradeFailed(AgentError):
    """A step of a major upgrade failed on this node. Until the lease names the new version, it is undone."""

    remedy = "Correct the cause that the message names, and run `primacy upgrade` again on the controller."
