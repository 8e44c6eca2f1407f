from failover_agent.adapters.linux.gate import NftGate
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="G4",
    wrong="the gate has only a timer, which stops on a paused host",
    function=NftGate._put,
    text="self._clock.wall() + left_s",
    instead="self._clock.wall() + 3600",
)
