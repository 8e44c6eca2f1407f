from failover_agent.core.failover import seals
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="S1",
    wrong="the sealed member with the least WAL claims",
    function=seals.eligible_by_seals,
    text="other.position <= member.position",
    instead="other.position >= member.position",
)
