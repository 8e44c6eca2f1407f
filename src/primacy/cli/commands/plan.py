"""`primacy plan`: what site.yml would create or change, and what the cluster costs."""

from __future__ import annotations

from collections.abc import Sequence

import click

from primacy.cli.cluster.connection import Cluster
from primacy.cli.plan.show import show_plan
from primacy.cli.shared.site_options import ansible_options, apply_options

HAS_CHANGES, ENDS_SESSIONS = 3, 4  # 1 is a failure, and 2 a wrong argument


@click.command(short_help="Show what `apply` would do, and the monthly cost.")
@click.option("--json", "as_json", is_flag=True, help="Print the plan as JSON.")
@click.option("--exit-code", is_flag=True, help="Exit with 3 if there are changes, or 4 if sessions end.")
@apply_options
@click.pass_obj
def plan(
    cluster: Cluster,
    /,
    *,
    as_json: bool,
    exit_code: bool,
    only: str | None,
    whole: bool,
    extra: Sequence[str],
    verbose: int,
    **passed_on: str | None,
) -> None:
    """Show what `apply` would create or change, what would restart, and what the cluster costs.

    It runs the playbooks with --check, so it changes nothing, and fails where `apply` would refuse. It takes
    the options of `apply`. With --only, or a --limit without localhost, it leaves out resources and costs.
    """
    from primacy.cli.plan import report  # imports boto3

    options = ansible_options(extra, verbose, passed_on, whole=whole)
    made = show_plan(cluster, only, options, is_verbose=verbose > 0, as_json=as_json)
    if exit_code and made["has_changes"]:
        raise SystemExit(ENDS_SESSIONS if report.ends_sessions(made) else HAS_CHANGES)
