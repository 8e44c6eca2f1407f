from failover_agent.core.replication import quorum
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="S1",
    wrong="a claim needs one seal too few",
    function=quorum.seals_needed,
    text="len(sync.members) - sync.k + 1",
    instead="max(1, len(sync.members) - sync.k)",
)
