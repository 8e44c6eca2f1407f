from failover_agent.runtime.actions import handover
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="G8",
    wrong="a primary keeps the virtual IP while it stops for a handover",
    function=handover.hand_over,
    text="context.unbind_vips()",
    instead="pass",
)
