from failover_agent.core.failover import seals
from failover_agent.runtime.quorum.collect_seals import _which
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="F4",
    wrong="seals for an earlier sync set version are counted",
    function=seals.counted,
    text="sealed_for == (item.cluster, item.epoch, item.sync.version)",
    instead="sealed_for[:2] == (item.cluster, item.epoch)",
    also=Mutant("F4", "", _which, "item.sync.version, item.token", "0, ''"),
)
