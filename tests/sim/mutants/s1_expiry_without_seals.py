from failover_agent.core.failover import claiming
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="S1",
    wrong="an expired lease is claimed by election alone, without seals",
    function=claiming.why_not,
    text="if seals_decide(s):",
    instead="if seals_decide(s) and not is_expired(s.lease, s.now):",
)
