from failover_agent.core.failover import seals
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="F7",
    wrong="a node claims early although it acknowledges the holder's heartbeats",
    function=seals.may_claim_early,
    text="now, holder_contact_at, suspects",
    instead="now, None, suspects",
)
