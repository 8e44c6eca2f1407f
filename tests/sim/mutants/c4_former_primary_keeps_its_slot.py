from failover_agent.core.replication.slots import _left_over
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="C4",
    wrong="a former primary keeps its own logical slot",
    function=_left_over,
    text="if slot.left_over and not slot.synced:",
    instead="if False:",
)
