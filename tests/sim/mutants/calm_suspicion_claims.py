from failover_agent.core.lease import suspicion
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="no needless failover",
    wrong="the lease is claimed as soon as a renewal is late",
    function=suspicion.expires_at,
    text="seen.item.ttl_s * (1 + CLOCK_RATE_ERROR)",
    instead="seen.item.ttl_s / 6",
)
