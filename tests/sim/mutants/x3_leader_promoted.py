from failover_agent.core.facts import node
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="X3",
    wrong="a standby leader acts as the holder of a primary's lease",
    function=node.the_lease_is_mine,
    text=" and not s.mine.item.follows",
    instead="",
)
