from failover_agent.core.lease import promises
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="P1",
    wrong="a restarted agent votes and seals immediately, despite its promise",
    function=promises.is_fresh_start,
    text="return now < ",
    instead="return False and now < ",
)
