from failover_agent.runtime.actions import handover
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="G8",
    wrong="a primary stops PostgreSQL for a handover with the gate open",
    function=handover.hand_over,
    text="context.keeper.shut_and_disconnect()",
    instead="pass",
)
