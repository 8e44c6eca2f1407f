"""The other cluster of a pair. It admits nodes by address, so it must learn of a new instance."""

from __future__ import annotations

from collections.abc import Sequence

import click

from primacy.cli.cluster import pair
from primacy.cli.cluster.connection import Cluster
from primacy.cli.console.errors import Failure
from primacy.cli.console.text import progress
from primacy.cli.hosts.survey import Settings, Survey
from primacy.cli.playbook.run_ansible import play
from primacy_base.common.cluster_status import pair_state


def _name(settings: Settings) -> str:
    return str(settings.get("primacy_partner").get("cluster"))


def named(settings: Settings, inventory: Sequence[str], *, is_required: bool) -> Cluster | None:
    """Return the cluster that --partner names. Unlike `pair.partner_of`, it needs no node of this cluster."""
    if not settings.has("partner"):
        if inventory:
            raise Failure("BadArgument", f"{settings.name} has no primacy_partner", "Omit --partner.")
        return None

    name = _name(settings)
    if not inventory:
        if is_required:
            message = f"the partner {name} would refuse all new nodes of {settings.name}"
            raise Failure("NotInAPair", message, pair.add_partner(name))
        return None

    partner = Cluster(inventory)
    click.get_current_context().call_on_close(partner.close)
    if (partner.name, partner.region) != (name, settings.get("primacy_partner").get("region")):
        message = f"--partner names {partner.name} in {partner.region}, which is not in primacy_partner"
        raise Failure("BadArgument", message, f"Name the inventory of {name}.")
    return partner


def note(settings: Settings, partner: Cluster | None) -> str:
    """Return the plan's line about the partner."""
    if partner:
        return f"site.yml runs for {partner.name} too, and applies any other change in that inventory."
    return (
        f"{_name(settings)} refuses the new node until you run `primacy -i PARTNER_INVENTORY apply`."
        " --partner does that too."
    )


def admit(partner: Cluster, node: str) -> None:
    progress(f"Having {partner.name} admit the new {node}")
    try:
        play("site", partner.inventory)
    except Failure as failure:
        failure.hint += f"\nThat run was for {partner.name}. To leave it for later, omit --partner."
        raise


def require_source(survey: Survey, node: str) -> None:
    """Raise Failure for a new standby leader that cannot stream, because it has not been admitted."""
    is_leader = (
        survey.status and pair_state(survey.status) == "standby" and survey.status["holder"] in ("", node)
    )
    if is_leader and not survey.primary:
        name = _name(survey.settings)
        message = f"the new {node} cannot stream until {name} admits it"
        raise Failure("ClusterNotWhole", message, pair.add_partner(name))
