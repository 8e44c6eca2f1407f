from failover_agent.core.failover import pacemaker
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="D4",
    wrong="in async, a standby that starts just after the primary's last report is a candidate",
    function=pacemaker._is_cut_off,
    text="return has_not_begun or ",
    instead="return ",
)
