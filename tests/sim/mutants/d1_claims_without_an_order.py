from failover_agent.core.failover import pacemaker
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="D1",
    wrong="a node claims a free lease without a promote request",
    function=pacemaker.i_may_claim_as_far_as_it_goes,
    text='if s.told is None or s.told.role != "primary":\n        return False',
    instead="if s.told is None:\n        return True",
)
