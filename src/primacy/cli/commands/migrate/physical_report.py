"""The answers of a physical migration as lines of text."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

import click

from primacy.cli.cluster.remote import Json
from primacy.cli.console.text import say
from primacy_base.common.units import duration, size

SLOT = "primacy_move_in"
FOLLOWS = "standby of this cluster"
CLIENTS = {
    "source": "the source",
    "target": "the target",
    "neither": "neither side: no server accepts writes",
}


def status(state: Json) -> Iterator[str]:
    servers = ", ".join(f"{server['host']} ({server['state']})" for server in state["servers"])
    lag = "" if state["lag_bytes"] is None else f", {size(state['lag_bytes'])} behind"
    follower = "the source" if state["clients_on"] == "target" else "this cluster"
    yield f"Source:     {servers}"
    yield f"Phase:      {state['phase']}"
    yield f"Clients on: {CLIENTS[state['clients_on']]}"
    yield f"Nodes:      {nodes(state)}"
    yield f"Streaming:  {follower} {f'follows{lag}' if state['streaming'] else 'does not follow'}"
    yield from (f"{server['host']}: {server['why']}" for server in state["servers"] if "why" in server)
    if state["clients_on"] == "neither" and any(server["state"] == FOLLOWS for server in state["servers"]):
        yield "The source is demoted. Run `primacy migrate switch --yes`, or `primacy migrate back --yes`."


def nodes(state: Json) -> str:
    return ", ".join(f"{node['name']} {_progress(node)}" for node in state["nodes"])


def _progress(node: Json) -> str:
    if node["no_room"]:
        return f"waits for space ({node['no_room']})"
    work = node["work"]
    if not work or not work["percent"]:
        return str(node["state"])
    left_s = work["elapsed_s"] * (100 - work["percent"]) / work["percent"]
    return f"{node['state']} (about {duration(left_s)} left)"


def redraw(lines: Iterable[str], *, clears: bool) -> None:
    if clears:
        click.clear()
    for line in lines:
        say(line)


def action(purpose: str, what: Json | None) -> Iterator[str]:
    """Yield the commands that the operator is to run on the source."""
    if what is None:
        return
    if what["commands"]:
        yield f"{purpose}. On {what['on']}, as its user postgres:" if what["on"] else f"{purpose}:"
        yield from (f"  {command}" for command in what["commands"])
    if what.get("then"):
        yield what["then"]
    yield from action("Before Patroni 4.1, do this instead", what.get("before_4_1"))
    yield from what.get("notes", ())


def switched(answer: Json) -> Iterator[str]:
    yield f"The clients are on the target, whose primary is {answer['primary']}."
    if answer["pause_s"] is not None:
        demotion_s = answer.get("demotion_s")  # a node with 0.4.0 has none
        share = f", of which the source's demotion took {demotion_s:.1f} s" if demotion_s else ""
        yield f"Writes paused for {answer['pause_s']:.1f} s{share}."
    yield from answer["notes"]


def after_abort(answer: Json, described: Json) -> Iterator[str]:
    """Yield what is left for the operator: only a superuser can drop roles."""
    yield from action("The source has no primary. Promote it", answer["action"])
    yield from answer.get("notes", ())
    if described["is_patroni"]:
        yield "Keep Patroni from creating the slot again:"
        yield f"  patronictl edit-config --force --set slots.{SLOT}=null"
    for host in answer["slots_left"]:
        yield f"On {host}, if the slot still exists:"
        yield f"  SELECT pg_drop_replication_slot('{SLOT}');"

    if roles := ", ".join(role for role in described["created_roles"] if role != "postgres"):
        pooler = "DROP SCHEMA primacy_pgbouncer CASCADE; " if "primacy_pgbouncer" in roles else ""
        yield "On the source's primary, in the database postgres, and unless its standbys use these roles:"
        yield f"  {pooler}DROP OWNED BY {roles}; DROP ROLE {roles};"
    yield "If this cluster has `primacy_deletion_protection`, set that to false, and run `primacy apply`."
    yield "Then remove the cluster and its copy: `primacy teardown -e teardown_final_snapshot=false`"
