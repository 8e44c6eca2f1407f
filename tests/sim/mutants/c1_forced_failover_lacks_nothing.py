from failover_agent.core.failover.logical_loss import claimant_lacks
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="C1",
    wrong="a forced failover counts as one that has every acknowledged commit",
    function=claimant_lacks,
    text="if an_operator_accepted_the_loss(s):",
    instead="if False:",
)
