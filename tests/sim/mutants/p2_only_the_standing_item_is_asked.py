from failover_agent.core.lease import promises
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="P2",
    wrong="claimants added by a pending write are not asked for promises",
    function=promises.to_ask,
    text=", *under_way.may_claim}",
    instead="}",
)
