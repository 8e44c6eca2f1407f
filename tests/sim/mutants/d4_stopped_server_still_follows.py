from failover_agent.core.failover import pacemaker
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="D4",
    wrong="in async, a standby that Pacemaker had stopped during the last writes is a candidate",
    function=pacemaker.follows,
    text="if s.server.state is not ServerState.STANDBY",
    instead="if False",
)
