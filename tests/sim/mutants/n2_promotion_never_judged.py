from failover_agent.runtime.actions.promotions import Promotions
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="N2",
    wrong="a node follows the primary despite its own abandoned promotion",
    function=Promotions.judge,
    text="own = self._own()",
    instead="own = None",
)
