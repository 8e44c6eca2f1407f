from failover_agent.core.failover import pacemaker
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="D4",
    wrong="in async, a standby that was down during the last writes is a candidate",
    function=pacemaker.why_not,
    text="if by_seals or _is_offered(s)",
    instead="if True",
)
