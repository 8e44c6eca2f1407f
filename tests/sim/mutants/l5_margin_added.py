from failover_agent.core.lease import suspicion
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="L5",
    wrong="the margin is added to the lease instead of subtracted",
    function=suspicion.valid_until,
    text="- margin_s",
    instead="+ margin_s",
)
