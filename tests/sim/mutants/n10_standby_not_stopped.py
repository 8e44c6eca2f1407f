from failover_agent.runtime.actions.execute import Executor
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="N10",
    wrong="the single-user server starts while the standby runs",
    function=Executor._promote_offline,
    text="postgres.stop(STOP_S)",
    instead="pass",
)
