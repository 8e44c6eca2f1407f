from failover_agent.core.regions import terms
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="X1",
    wrong="a read permits writing for twice as long as a takeover waits",
    function=terms.permitted_until,
    text="PERMISSION_S",
    instead="2 * PERMISSION_S",
)
