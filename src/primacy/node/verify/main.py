"""Run by failover-verify.service after a rewind: compares the files and their sizes."""

from __future__ import annotations

from failover_agent import config
from failover_agent.adapters.linux.state_files import JsonStateFiles
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.errors import AgentError
from failover_agent.ports import VERIFY_DUE
from primacy.node.control_client import ControlClient
from primacy.node.verify.run import FOLLOWING, Agent, Request, plan_of, verify
from primacy_base.common.errors import Failure


def after_rewind(plan: PostgresPlan, agent: Agent) -> list[str]:
    """Return lines for the journal. The check stays due until this node was compared. Raises AgentError."""
    states = {member["name"]: member["state"] for member in agent.cluster()["members"]}
    if states[plan.node] not in (*FOLLOWING, "running"):
        return []
    state_files = JsonStateFiles(plan.state_dir)
    due = state_files.load(VERIFY_DUE)
    report = verify(plan, agent, Request(quick=True, rewound=True), lambda *_: None)
    # If it has become the primary meanwhile, a comparison with any standby will do.
    mine = [node for node in report.standbys if plan.node in (node.name, report.primary.name)]
    nodes = (report.primary, *report.standbys)
    is_compared = (
        not mine or any(n.state != "not verified" for n in mine) or report.primary.state == "differs"
    )
    is_recorded = not any(node.not_recorded for node in nodes if node.name == plan.node)
    if is_compared and is_recorded and state_files.load(VERIFY_DUE) == due:
        state_files.forget(VERIFY_DUE)
    return [": ".join(filter(None, (node.name, node.state, node.why))) for node in nodes]


def main() -> None:
    try:
        settings = config.load(config.DEFAULT_PATH)
        for line in after_rewind(plan_of(settings), ControlClient(settings.run_dir / "control.sock")):
            print(line)
    except AgentError as error:
        why = f"the check after the rewind has to wait: {error.args[0]}."
        raise Failure("VerifyPostponed", why, "The timer tries again.") from error
