from failover_agent.core.replication.consumers import enable_failover
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="C3",
    wrong="an ordinary logical slot is not made a failover slot",
    function=enable_failover,
    text="yield EnableFailover(slot.name)\n",
    instead="pass\n",
)
