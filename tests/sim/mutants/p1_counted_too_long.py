from failover_agent.core.lease import promises
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="P1",
    wrong="the holder relies on a promise after it has expired",
    function=promises.promised_until,
    text="sent_at + ttl_s - margin_s",
    instead="sent_at + 2 * ttl_s",
)
