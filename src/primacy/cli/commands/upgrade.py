"""`primacy upgrade`: a major upgrade in place, of one cluster or of a pair.

Each step follows from the clusters' state, so the same command continues after an interruption.
"""

from __future__ import annotations

import contextlib
import json
import math
import shlex
from collections.abc import Iterator, Sequence

import click

from primacy.cli.cluster import pair, safeguards
from primacy.cli.cluster.choose import STATUS, STATUS_TIMEOUT_S, require_primary
from primacy.cli.cluster.connection import Cluster
from primacy.cli.cluster.pair import SEE_STATUS
from primacy.cli.cluster.safeguards import Safeguard
from primacy.cli.console import consent, hints
from primacy.cli.console.errors import Failure
from primacy.cli.console.text import printable, say
from primacy.cli.playbook.run_ansible import play, playbook_argv
from primacy.cli.shared.failoverctl import AS_POSTGRES
from primacy.cli.shared.procedure import finishing
from primacy_base.common import session_options
from primacy_base.common.cluster_status import ClusterStatus, pair_state

PLAYBOOK = "upgrade_postgresql"
CHECK_ONLY = ("-e", "upgrade_check_only=true")
SIZE = "SELECT sum(pg_database_size(oid)) FROM pg_database"
PLAYBOOKS_S = 600.0
BYTES_PER_S = 50 << 20  # assumed for the backup and the copy; the default of upgrade_verify_max_rate


@click.command()
@pair.partner_option
@pair.extra_vars_option
@click.option("--check", is_flag=True, help="Only install the new version and run the checks.")
@click.option(
    "--remove-old", is_flag=True, help="After an upgrade: delete the old version's data and packages."
)
@click.option(
    "--hold-back", metavar="NODE", help="Keep this standby stopped with the old data, as a fallback."
)
@click.option(
    "--join", metavar="NODE", help="Give up the fallback: this held-back standby clones the primary."
)
@click.option(
    "--go-back",
    metavar="CLUSTER",
    help="Return to the held-back standby, and lose every write since the upgrade, and the rows of unlogged"
    " tables. Implies --apply.",
)
@click.option(
    "--apply",
    "then_applies",
    is_flag=True,
    help="Then apply the whole inventory, so that automatic replacement stays enabled.",
)
@consent.previews_without_yes("Upgrade. Without it, only show what would be done.")
@click.pass_obj
def upgrade(
    cluster: Cluster,
    /,
    *,
    partner: Sequence[str],
    extra: Sequence[str],
    check: bool,
    remove_old: bool,
    then_applies: bool,
    yes: bool,
    **fallback: str | None,
) -> None:
    """Upgrade PostgreSQL to the inventory's postgresql_version.

    In a pair, the writer is upgraded, and the standby cluster copies it again. If the command is interrupted,
    run it again.
    """
    check = check and not consent.is_dry_run()  # it installs packages
    if then_applies and (check or fallback["hold_back"]):
        raise click.UsageError("--apply cannot be combined with --check or --hold-back.")

    typed = extra
    if remove_old:
        extra = (*extra, "-e", "upgrade_remove_old=true")
    if variables := {f"upgrade_{name}": value for name, value in fallback.items() if value is not None}:
        extra = (*extra, "-e", json.dumps(variables))

    if other := pair.partner_of(cluster, partner):
        writer, standby = pair.writer_first(cluster, other)
        click.echo(printable(_announcement(writer, standby)))
        if check or yes:
            with safeguards.guarded(lambda: _left_off(writer, standby)):
                _upgrade_pair(writer, standby, extra, check)
    elif check or yes:
        with safeguards.guarded(lambda: safeguards.after_playbooks(cluster)):
            play(PLAYBOOK, cluster.inventory, *extra, *(CHECK_ONLY if check else ()), as_typed=True)
    else:
        click.echo(printable(f"Would run: {shlex.join(playbook_argv(PLAYBOOK, cluster.inventory, *extra))}"))
    if not (check or yes):
        click.echo("Nothing was changed. Add --check to run the checks, or --yes to upgrade.")
    elif then_applies or (fallback["go_back"] and not check):  # that returns to the old privileges
        with finishing(f"{PLAYBOOK}.yml has succeeded."):
            for one in filter(None, (cluster, other)):
                play("site", one.inventory, *typed, say=say)


def _size_bytes(writer: Cluster) -> int | None:
    """Return the databases' size; None if no node tells it in time, as with a million files."""
    port = str(writer.nodes[0].postgres_port)
    psql = ("env", f"PGOPTIONS={session_options.options()}", "psql")
    try:
        done = writer.on_any_node([*AS_POSTGRES, *psql, "-h", "/run/postgresql", "-p", port, "-XAtqc", SIZE])
    except Failure:
        return None
    return int(done.stdout) if done.ok else None


def _announcement(writer: Cluster, standby: Cluster) -> str:
    how_long = "as long as a full backup, a comparison and a copy of the database take"
    if size := _size_bytes(writer):
        passes = 3 if len(writer.nodes) > 1 else 2
        minutes = math.ceil((PLAYBOOKS_S + passes * size / BYTES_PER_S) / 60)
        how_long = f"about {minutes} minutes, for {size / 2**30:.1f} GiB at {BYTES_PER_S >> 20} MiB/s"
    return (
        f"To change its version, the writer {writer.name} detaches from {standby.name}, which sets its"
        " data aside and copies the database again. Until then it serves no current data, and cannot take"
        f" over: {how_long}."
    )


def _upgrade_pair(writer: Cluster, standby: Cluster, extra: Sequence[str], check: bool) -> None:
    def run(cluster: Cluster, *options: str, **variables: str) -> None:
        variables["upgrade_pair_part"] = "writer" if cluster is writer else "standby"
        play(PLAYBOOK, cluster.inventory, *extra, *options, "-e", json.dumps(variables), as_typed=True)

    run(standby, *CHECK_ONLY)
    if check:
        run(writer, *CHECK_ONLY)
        return

    try:
        run(writer)  # it detaches just before the version changes
        with hints.about(writer.inventory):
            status = _status_of_primary(writer)
        identifier = _identifier(status)
        is_detached = pair_state(status) == "detached"

        if not is_detached and _identifier(pair.status_of(standby)) not in ("", identifier):
            # It may have gone back without a primary.
            pair.order(writer, "detach", "--as-writer", "--yes", "--reason=primacy upgrade")
            is_detached = True

        if is_detached:
            run(standby, upgrade_pair_copies=identifier)
            pair.order(writer, "attach", "--again")
    except KeyboardInterrupt:
        raise Failure("Canceled", "interrupted", "Repeat the command.") from None

    run(standby)  # it waits for the copy
    click.echo(printable(f"{writer.name} is the writer, and {standby.name} is attached to it."))


def _left_off(writer: Cluster, standby: Cluster) -> Iterator[Safeguard]:
    with contextlib.suppress(Failure):
        if pair.state_of(writer) == "detached":
            yield Safeguard(
                f"the second region of {writer.name}",
                "detached until the command completes. To attach it without an upgrade that has not"
                " happened, set postgresql_version back first.",
            )
    yield from safeguards.after_playbooks(writer, standby)


def _status_of_primary(writer: Cluster) -> ClusterStatus:
    """Return the primary's status. A node that is held back has other data, and any standby may lag."""
    done = writer.run(require_primary(writer, SEE_STATUS, STATUS_TIMEOUT_S), STATUS, STATUS_TIMEOUT_S)
    status: ClusterStatus | None = json.loads(done.stdout) if done.ok else None
    if status is None or not _identifier(status):
        raise Failure("PrimaryMissing", f"the primary of {writer.name} does not answer", SEE_STATUS)
    return status


def _identifier(status: ClusterStatus | None) -> str:
    """Return the lease's system identifier, or a server's if the agent is too old to say; empty: unknown."""
    if status is None:
        return ""
    lease = status.get("lease")
    of_lease = lease.get("system_identifier", "") if lease else ""
    return of_lease or status.get("system_identifier", "")
