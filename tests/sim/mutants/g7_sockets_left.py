from failover_agent.runtime.lease.gate import Gatekeeper
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="G7",
    wrong="old sockets survive when the gate opens in another role",
    function=Gatekeeper.clear,
    text="self._gate.end_sessions()",
    instead="0",
)
