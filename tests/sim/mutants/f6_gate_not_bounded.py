from failover_agent.core.failover import seals
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="F6",
    wrong="the gate stays open until the lease expires, despite early takeover",
    function=seals.unchallenged_until,
    text="return gate_until(",
    instead="return valid_until or gate_until(",
)
