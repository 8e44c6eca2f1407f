from failover_agent.core.failover import pacemaker
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="D4",
    wrong="in async a standby offers itself though it was away while the lost primary wrote on",
    function=pacemaker.why_not,
    text="if by_seals or _is_offered(s)",
    instead="if True",
)
