from tests.sim.mutants import Mutant
from tests.sim.pacemaker import SimPacemaker

MUTANT = Mutant(
    rule="D7",
    wrong="the resource agent fails an order to stop where the agent does not answer",
    function=SimPacemaker._resource_agent_stops,
    text="host.postgres.crash()",
    instead="return False",
)
