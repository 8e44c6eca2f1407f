from failover_agent.core.lease import promises
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="P1",
    wrong="a member whose agent was restarted votes and seals at once, whatever it promised",
    function=promises.is_fresh_start,
    text="return now < ",
    instead="return False and now < ",
)
