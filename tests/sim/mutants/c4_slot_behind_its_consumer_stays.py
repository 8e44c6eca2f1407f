from failover_agent.core.failover.logical_loss import claimant_lacks
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="C4",
    wrong="a standby that consumers had stopped waiting for keeps its copy of the slot",
    function=claimant_lacks,
    text="if was_held_for else",
    instead="if True else",
)
