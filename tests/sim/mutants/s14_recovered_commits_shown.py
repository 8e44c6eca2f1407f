from failover_agent.runtime.quorum.sync_set import SyncSetManager
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="S14",
    wrong="a restarted primary admits clients before a standby has what it recovered",
    function=SyncSetManager._await_copies,
    text="barrier is None",
    instead="True",
)
