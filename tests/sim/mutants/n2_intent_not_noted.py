from failover_agent.runtime.actions.execute import Executor
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="N2",
    wrong="the intent to promote is not recorded first",
    function=Executor._take_over,
    text="context.promotions.record_intent(action.epoch, timeline)",
    instead="pass",
)
