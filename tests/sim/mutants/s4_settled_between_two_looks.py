from failover_agent.runtime.quorum.sync_set import SyncSetManager
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="S4",
    wrong="the lease item and its pending write are read at different times",
    function=SyncSetManager._round,
    text="self._keeper.lease_and_pending()",
    instead="seen.held_lease, self._keeper.has_pending_write()",
)
