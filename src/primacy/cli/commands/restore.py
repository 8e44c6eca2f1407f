"""`primacy restore`: point-in-time recovery, in place or into a new cluster."""

from __future__ import annotations

import sys
import time
from collections.abc import Mapping
from typing import Any

import click

from failover_agent.errors import AgentError
from primacy.cli.cluster import inventory_files, pair
from primacy.cli.cluster.connection import Cluster
from primacy.cli.console.errors import Failure
from primacy.cli.console.text import note, progress
from primacy.cli.playbook.run_ansible import NAME_IT, play
from primacy.cli.shared import failoverctl, procedure, verbs
from primacy.cli.shared.procedure import Procedure
from primacy.node.backup.restore import targets, times
from primacy_base.inventory import defaults

WAY = ["restore"]
PLAN = ("--tags=plan",)
ONLY_IN_PLACE = {
    "from_backup": "--from-backup",
    "restore_roles": "--restore-roles",
    "loses_unlogged": "--lose-unlogged-rows",
}
ONLY_INTO = {"source": "--from", "extra": "-e", "verbose": "--verbose"}


@click.command(params=verbs.parameters_of(WAY))
@click.option("--in-place", is_flag=True, help="Roll this cluster back, and discard all later commits.")
@click.option(
    "--into",
    type=click.Path(exists=True),
    metavar="INVENTORY",
    help="Build a new cluster from the backups, with an inventory from `primacy init`.",
)
@click.option(
    "--from", "source", metavar="NAME", help="With --into: whose backups. Default: the cluster that -i names."
)
@pair.extra_vars_option
@procedure.verbose_option
@click.pass_obj
def restore(cluster: Cluster, /, in_place: bool, into: str | None, **given: Any) -> None:
    """Restore the data of an earlier time, in place or into a new cluster.

    It shows the plan, and asks. --in-place locks clients out until the restored data is verified, prints the
    command that undoes it, and applies the declared roles and databases. --into leaves this cluster alone,
    and also works if that is lost.
    """
    if in_place == bool(into):
        raise click.UsageError("Choose either --in-place or --into INVENTORY.")
    for name, option in (ONLY_IN_PLACE if into else ONLY_INTO).items():
        if given[name]:
            raise click.UsageError(f"{option} applies only to {'--in-place' if into else '--into'}.")

    typed = {name.removeprefix("to_"): value for name, value in given.items() if name.startswith("to_")}
    if not any(typed.values()) and not given["restore_roles"]:
        raise click.UsageError("Name a target with --to, --to-name, --to-xid, --to-lsn or --to-backup.")

    if into:
        _into(cluster, into, _target(typed | {"timeline": given["timeline"]}), given)
    else:
        _in_place(cluster, given)


def _in_place(cluster: Cluster, given: Mapping[str, Any]) -> None:
    """The restore's exit status and JSON stand, whatever becomes of the privileges."""
    status = failoverctl.run_verb(cluster, None, verbs.typed_words(WAY))
    if status or given["dry_run"]:
        sys.exit(status)
    if given["restore_roles"]:
        note("to give the declared roles their current passwords again, run `primacy apply --only roles`")
        return

    try:
        play("apply_roles", cluster.inventory)
    except Failure as failure:
        progress("WARNING: the data is restored, but the declared roles and databases were not applied:")
        for line in failure.message.splitlines():
            progress(line)
        progress("HINT: Do not repeat the restore. Run `primacy apply`.")
    else:
        progress("The data is restored, and the declared roles and databases are applied.")


def _target(typed: Mapping[str, object]) -> dict[str, object]:
    """Return the target as the playbook's variables. A relative time would move between plan and restore."""
    try:
        target = targets.parse(typed, times.from_seconds(time.time()), targets.OPTIONS)
    except AgentError as error:
        fields = error.fields()
        raise Failure(fields["error"], fields["message"], fields["remedy"]) from None

    for warning in targets.warnings(typed, target):
        progress(f"WARNING: {warning}")

    # The others are empty, whatever the inventory says.
    values = target.fields()
    return {variable.removesuffix("="): values.get(kind, "") for kind, variable in targets.VARIABLES.items()}


def _into(cluster: Cluster, into: str, target: Mapping[str, object], given: dict[str, Any]) -> None:
    options = procedure.take_options(given)
    place = {} if given["source"] else _backups_of(cluster)
    variables = {"restore_cluster": given["source"] or place.pop("restore_cluster"), **target}
    if given["base_backup"]:
        variables["restore_base_backup"] = given["base_backup"]
    if given["allow_invalid_databases"]:
        variables["restore_allow_invalid_databases"] = True

    effect = f"This builds the cluster of {into} from the backups of {variables['restore_cluster']}."
    building = Procedure(
        "restore", effect, variables, defaults=place, preview=PLAN, previews_first=True, needs_nodes=False
    )
    procedure.perform(Cluster([into]), building, options)


def _backups_of(cluster: Cluster) -> dict[str, Any]:
    """Return where the cluster keeps its backups, from the inventory's files alone: its nodes may be lost."""
    names = ("primacy_cluster", "primacy_backup_bucket", "primacy_backup_kms_key")
    values = inventory_files.variables(cluster.inventory, names)
    if not values.get("primacy_cluster"):
        raise Failure(
            "NotConfigured", "no cluster is named whose backups to restore", f"Add --from. {NAME_IT}"
        )

    variables = {"restore_cluster": str(values["primacy_cluster"])}
    if (bucket := defaults.setting(values, "primacy_backup_bucket")) != "create":
        variables["restore_bucket"] = bucket
    if key := values.get("primacy_backup_kms_key"):
        variables["restore_kms_key"] = key
    return variables
