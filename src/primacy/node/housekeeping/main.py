"""Run by failover-housekeeping.service on a primary, until all its databases are done."""

from __future__ import annotations

import signal
from pathlib import Path

from failover_agent import config, plans
from failover_agent.errors import AgentError
from primacy.node.housekeeping import job
from primacy_base.common.errors import Failure

DIRECTORY = Path("/run/failover-housekeeping")


def main() -> None:
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # psycopg then cancels the statement
    try:
        left = job.attempt(plans.postgres_plan(config.load(config.DEFAULT_PATH)), DIRECTORY)
        why = "; ".join(f'database "{name}": {reason}' for name, reason in left.items())
    except (AgentError, OSError) as error:
        why = str(error).partition("\n")[0]
    except KeyboardInterrupt:
        return
    if why:
        raise Failure("HousekeepingPostponed", why, "The primary tries again.")
