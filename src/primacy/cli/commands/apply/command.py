"""`primacy apply`: builds or updates the cluster with site.yml, or one part of it."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence

import click

from primacy.cli.cluster import inventory, pair
from primacy.cli.cluster.connection import Cluster
from primacy.cli.commands.apply import apply_pair
from primacy.cli.console import consent
from primacy.cli.console.errors import Failure
from primacy.cli.console.text import progress, say
from primacy.cli.plan.show import show_plan
from primacy.cli.playbook.run_ansible import Outcome, play
from primacy.cli.shared.site_options import ansible_options, apply_options

BEHIND = re.compile(r"^HostsBehind: .*", re.MULTILINE)
HOSTS_BEHIND = 3


@click.command(short_help="Build the cluster, or update it to match the inventory.")
@apply_options
@pair.partner_option_for("Apply the partner's inventory too, in the order that the pair needs.")
@consent.dry_run_option
@consent.needless_yes_option
@click.pass_obj
def apply(
    cluster: Cluster,
    /,
    *,
    dry_run: bool,
    only: str | None,
    whole: bool,
    partner: Sequence[str],
    extra: Sequence[str],
    verbose: int,
    **passed_on: str | None,
) -> None:
    """Build the cluster, or update it to match the inventory, by running site.yml.

    It changes only what differs, so you can repeat it, also after Ctrl-C. --dry-run is `primacy plan`.
    Ansible's output goes to a log. The exit status is 1 after an error, and 130 after Ctrl-C.

    --only takes seconds, and restarts nothing. It passes over the hosts that do not answer, and then exits
    with 3. `primacy status` lists them as behind until a later run reaches them.

    After `primacy init --standby-of`, it builds both clusters, until the pair is complete.
    """
    is_partial = bool(only) or any(value is not None for value in passed_on.values())
    if partner and is_partial:
        raise click.UsageError("--partner applies only to a whole run. Run this for each cluster instead.")
    both = None if is_partial else apply_pair.find(cluster, partner, extra)
    options = ansible_options(extra, verbose, passed_on, whole=whole)
    if dry_run:
        for one in [side.cluster for side in both] if both else [cluster]:
            show_plan(one, only, options, is_verbose=verbose > 0)
        return

    def run(playbook: str, one: Cluster, tell: Callable[[str], None]) -> Outcome:
        try:
            return play(playbook, one.inventory, *options, is_verbose=verbose > 0, say=tell)
        except Failure as failure:
            raise _as_behind(failure) or failure from None
        finally:
            inventory.forget(one.inventory)  # instances may have been launched or tagged

    if both:
        apply_pair.apply(both, run)
        return

    playbook = f"apply_{only}" if only else "site"
    outcome = run(playbook, cluster, say)
    first_task = passed_on["start_at_task"]
    if first_task and not outcome.tasks:  # Ansible exits with 0
        hint = (
            "Omit --start-at-task; a whole run repeats nothing. Ansible cannot start inside an include_role."
        )
        message = f"{playbook}.yml has no task '{first_task}' to start at, so nothing ran"
        raise Failure("BadArgument", message, hint)

    changes = {0: "no changes", 1: "1 change"}.get(outcome.changes, f"{outcome.changes} changes")
    progress(f"Done in {outcome.elapsed}, with {changes}.")


def _as_behind(failure: Failure) -> Failure | None:
    """Return the failure of a run that did its work, except on hosts that did not answer."""
    if not (reason := BEHIND.search(failure.message)):
        return None
    behind = Failure.parse(reason[0]).with_hint(failure.hint)
    behind.exit_code = HOSTS_BEHIND  # type: ignore[misc]  # Click reads the instance
    return behind
