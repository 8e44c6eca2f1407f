from failover_agent.core.facts import node
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="X3",
    wrong="a standby leader acts as the holder of a primary's lease",
    function=node.i_hold_the_lease,
    text=" and not s.held_lease.item.follows",
    instead="",
)
