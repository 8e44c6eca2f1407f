from failover_agent.core.failover import seals
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="F7",
    wrong="in async, the gate stays open until the lease expires, despite early takeover",
    function=seals.unchallenged_until,
    text="members = item.early_claimants",
    instead="members = ()",
)
