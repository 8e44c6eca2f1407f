from failover_agent.core.failover import seals
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="F7",
    wrong="the gate stays open while any one early claimant answers",
    function=seals.unchallenged_until,
    text="len(item.early_claimants)",
    instead="1",
)
