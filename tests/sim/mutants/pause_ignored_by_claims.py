from failover_agent.core.failover import pausing
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="paused failover",
    wrong="an expired lease is claimed while failover is paused",
    function=pausing.a_pause_lets_me_claim,
    text="return not item.paused or",
    instead="return True or",
)
