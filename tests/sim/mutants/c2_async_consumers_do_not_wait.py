from failover_agent.runtime.consumers import Consumers
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="C2",
    wrong="in async, consumers wait for no standby",
    function=Consumers.hold,
    text="members = list(self._holds)",
    instead="pass",
)
