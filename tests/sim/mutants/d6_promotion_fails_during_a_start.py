from failover_agent.runtime.pacemaker.requests import PacemakerRequests
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="D6",
    wrong="a promote request fails if PostgreSQL has not started yet",
    function=PacemakerRequests.execute,
    text='    if verb == "promote":\n',
    instead='    if verb == "promote":\n'
    "        if seen.state() is not ServerState.STANDBY and seen.held_lease is None:\n"
    "            return Answer(FAILED)\n",
)
