from failover_agent.runtime.actions.execute import Executor
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="S2",
    wrong="the gate opens before the sync set is established",
    function=Executor._may_open,
    text='return is_open or progress.in_place or held_lease.item.mode == "async"',
    instead="return True",
)
