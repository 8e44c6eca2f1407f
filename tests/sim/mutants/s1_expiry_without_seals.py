from failover_agent.core.failover import claiming
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="S1",
    wrong="a lease that has expired is claimed without seals, by the election alone",
    function=claiming.why_not,
    text="if seals_decide(s):",
    instead="if seals_decide(s) and not is_expired(s.lease, s.now):",
)
