from failover_agent.core.failover import pacemaker
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="D1",
    wrong="a node claims a free lease without a promote request",
    function=pacemaker.pacemaker_lets_me_claim,
    text='if s.pacemaker_request is None or s.pacemaker_request.role != "primary":\n        return False',
    instead="if s.pacemaker_request is None:\n        return True",
)
