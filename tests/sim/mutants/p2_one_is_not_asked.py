from failover_agent.core.lease import promises
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="P2",
    wrong="one permitted claimant is not asked for a promise",
    function=promises.to_ask,
    text="under_way.may_claim} - {me}))",
    instead="under_way.may_claim} - {me}))[1:]",
)
