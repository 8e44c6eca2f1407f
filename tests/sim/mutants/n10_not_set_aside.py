from failover_agent.runtime.actions.execute import Executor
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="N10",
    wrong="a primary that has shut down cleanly starts as a standby without saving its unlogged files",
    function=Executor._start_standby,
    text="self._set_unlogged_aside()",
    instead="pass",
)
