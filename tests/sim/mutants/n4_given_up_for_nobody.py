from failover_agent.core.facts import peers
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="N4",
    wrong="a primary releases its lease although no node may claim it",
    function=peers._may_take_over,
    text="return named and",
    instead="return",
)
