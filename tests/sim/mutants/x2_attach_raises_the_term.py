from failover_agent.runtime.regions import membership
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="X2",
    wrong="a repeated attach writes a later term to the witness, which looks like a takeover",
    function=membership.attach,
    text="highest_term - 1",
    instead="highest_term",
)
