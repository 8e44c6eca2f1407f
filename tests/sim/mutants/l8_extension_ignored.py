from failover_agent.core.lease import suspicion
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="L8",
    wrong="standbys suspect a restarting primary after their own `suspect_after`",
    function=suspicion.suspects_after_s,
    text="    return max(",
    instead="    return own.suspect_after_s if item.suspect_after_s == item.ttl_s else max(",
)
