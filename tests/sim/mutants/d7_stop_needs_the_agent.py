from tests.sim.mutants import Mutant
from tests.sim.pacemaker import SimPacemaker

MUTANT = Mutant(
    rule="D7",
    wrong="a stop request fails if the agent does not respond",
    function=SimPacemaker._resource_agent_stops,
    text="host.postgres.crash()",
    instead="return False",
)
