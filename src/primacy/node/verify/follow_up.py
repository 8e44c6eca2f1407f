"""Run by failover-checksums.service: examines the pages that the monitor suspects, and marks this node.

A failure that PostgreSQL has counted is enough, even if the page has been overwritten since. A page that is
only named must fail here too.
"""

from __future__ import annotations

import contextlib
from dataclasses import asdict

from failover_agent import config
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.errors import AgentError
from primacy.node.control_client import ControlClient
from primacy.node.verify import checksums, files, findings, suspicion
from primacy.node.verify.evidence import Evidence
from primacy.node.verify.findings import Difference
from primacy.node.verify.run import Agent, plan_of
from primacy.node.verify.server import Server, Unreadable
from primacy.node.verify.suspicion import Suspicion
from primacy_base.common import records
from primacy_base.common.errors import Failure


def follow_up(plan: PostgresPlan, agent: Agent, suspected: Suspicion) -> str:
    """Return a line for the journal; empty if there is nothing to mark. Raises AgentError."""
    if any(member["name"] == plan.node and member.get("differs") for member in agent.cluster()["members"]):
        return ""

    evidence = Evidence(plan.state_dir)
    found: list[Difference] = []
    with contextlib.suppress(Unreadable), contextlib.closing(Server(plan, plan.node)) as server:
        found = _examine(plan, server, suspected, evidence)
    if not found and not suspected.databases:
        return ""

    why = findings.summary(found) if found else str(suspected)
    evidence.keep_report({"why": why, "suspected": asdict(suspected), "pages": list(map(asdict, found))})
    agent.order("verify", name=plan.node, step="mark", why=why)
    return f"{plan.node} is marked: {why}; evidence: {evidence.problem or evidence.path}"


def _examine(
    plan: PostgresPlan, server: Server, suspected: Suspicion, evidence: Evidence
) -> list[Difference]:
    named = [
        files.place_of(path, block, server.segment_pages)
        for path, block in suspected.pages
        if files.is_first_of_a_fork(path)
    ]
    places = [] if checksums.why_impossible(server) else checksums.confirm(server, named)
    if not places and suspected.databases:
        places = named
    for place in places:
        evidence.keep_page(place, [server])
    return checksums.describe(plan, server, places, on_primary=not server.position().in_recovery)


def main() -> None:
    try:
        settings = config.load(config.DEFAULT_PATH)
        suspected = records.load_or_default(Suspicion, suspicion.PATH)
        if line := follow_up(plan_of(settings), ControlClient(settings.run_dir / "control.sock"), suspected):
            print(line)
    except AgentError as error:
        why = f"the suspect pages cannot be examined yet: {error.args[0]}."
        raise Failure("VerifyPostponed", why, "The monitor asks again in a minute.") from error
