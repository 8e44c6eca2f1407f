"""The two clusters of a pair, for the commands that change both."""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from typing import Any

import click

from primacy.cli.cluster import lasting
from primacy.cli.cluster.choose import STATUS, STATUS_TIMEOUT_S, require_primary
from primacy.cli.cluster.connection import Cluster
from primacy.cli.console import hints
from primacy.cli.console.errors import Failure
from primacy_base.common.cluster_status import ClusterStatus, pair_state
from primacy_base.common.wait import poll

Command = Callable[..., Any]

ORDER_S = 120.0  # a switchover is followed beyond it
SEE_STATUS = "See `primacy status`, then run this again."


def _remember_partner(
    context: click.Context, _option: click.Parameter, given: Sequence[str]
) -> Sequence[str]:
    """The callback of --partner, so that the commands in messages name what was typed."""
    hints.name_partner(given)
    context.find_root().call_on_close(lambda: hints.name_partner(()))
    return given


def partner_option_for(purpose: str) -> Callable[[Command], Command]:
    """Return the option --partner, with this help."""
    return click.option(
        "--partner",
        multiple=True,
        type=click.Path(exists=True),
        metavar="INVENTORY",
        callback=_remember_partner,
        help=purpose,
    )


partner_option = partner_option_for("The inventory of the partner in the second region. Required in a pair.")
extra_vars_option = click.option(
    "-e",
    "--extra-vars",
    "extra",
    multiple=True,
    metavar="VARIABLES",
    callback=lambda _context, _option, given: tuple(word for one in given for word in ("-e", one)),
    help="Variables for the playbooks, as for ansible-playbook.",
)


def partner_of(cluster: Cluster, inventory: Sequence[str]) -> Cluster | None:
    """Return the cluster that --partner names; None without a pair. Refuses any other than the partner."""
    recorded = _recorded(cluster)
    if not inventory:
        if recorded:
            message = f"{cluster.name} has the partner {recorded[0]}, which must change with it"
            raise Failure("NotInAPair", message, add_partner(recorded[0]))
        return None
    partner = Cluster(inventory)
    click.get_current_context().call_on_close(partner.close)
    if recorded != (partner.name, partner.region) or _recorded(partner) != (cluster.name, cluster.region):
        message = f"{cluster.name} and {partner.name} are not each other's partners"
        raise Failure("BadArgument", message, "Name the inventory of the cluster in primacy_partner.")
    return partner


def add_partner(name: str) -> str:
    """Return the hint for a missing --partner."""
    found = hints.options(hints.partner(), "--partner")
    return f"Add {found}." if found else f"Add --partner with the inventory of {name}."


def _recorded(cluster: Cluster) -> tuple[str, str] | None:
    file = cluster.secrets_dir / "pair.json"
    partner = json.loads(file.read_text())["partner"] if file.is_file() else None
    return (partner["cluster"], partner["region"]) if partner else None


def status_of(cluster: Cluster) -> ClusterStatus | None:
    """Return the status of any node, or None if its agent does not answer."""
    with hints.about(cluster.inventory):
        done = cluster.on_any_node(STATUS, STATUS_TIMEOUT_S)
    status: ClusterStatus | None = json.loads(done.stdout) if done.ok else None
    return status


def state_of(cluster: Cluster) -> str:
    """Return the cluster's part in the pair; empty if its agents are stopped."""
    return pair_state(status_of(cluster))


def writer_first(one: Cluster, other: Cluster) -> tuple[Cluster, Cluster]:
    """Return the writer, which may have detached, and the standby cluster. One may have no running agent."""
    states = {cluster: state_of(cluster) for cluster in (one, other)}
    for writer, standby in ((one, other), (other, one)):
        fits = states[writer] in ("writer", "detached", "") and states[standby] in ("standby", "")
        if fits and any(states.values()):
            return writer, standby
    found = " and ".join(f"{c.name} is {state or 'without an agent'}" for c, state in states.items())
    hint = (
        "See `primacy -i EACH_INVENTORY status`. If both are detached, remove primacy_partner and run"
        " `primacy -i EACH_INVENTORY apply`."
    )
    raise Failure("PartnerRefused", f"{found}, so they are no writer and its standby cluster", hint)


def order(writer: Cluster, *words: str, retry_s: float = ORDER_S, variables: Sequence[str] = ()) -> str:
    """Run `failoverctl region`. It is refused until agents that have just started answer each other."""
    with hints.about(writer.inventory):
        for _ in poll(retry_s, 2):
            primary = require_primary(writer, SEE_STATUS, STATUS_TIMEOUT_S)
            done = lasting.run(writer, primary, [*variables, "failoverctl", "region", *words], ORDER_S)
            if done.ok:
                return done.stdout.strip()
        message = f"failoverctl region {words[0]} failed on {done.host}: {done.stderr.strip()}"
        raise Failure("RemoteCommandFailed", message, SEE_STATUS)
