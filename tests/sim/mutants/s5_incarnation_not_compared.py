from failover_agent.core.failover import seals
from failover_agent.runtime.quorum.sync_set import SyncSetManager
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="S5",
    wrong="a seal from another incarnation is counted",
    function=seals.counted,
    text="seal.incarnation == incarnations.get(answer.name, seal.incarnation)",
    instead="incarnations is not None",
    also=Mutant("S5", "", SyncSetManager._fits, "report.incarnation != incarnation", "False"),
)
