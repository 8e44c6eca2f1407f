from failover_agent.runtime.lease.keeper import LeaseKeeper
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="S4",
    wrong="an unanswered write of the sync set counts as rejected",
    function=LeaseKeeper.has_pending_write,
    text="self._lease.pending is not None",
    instead="False",
)
