from failover_agent.runtime.quorum.rejoin_permit import RejoinPermit
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="N5",
    wrong="a standby leader rewinds without waiting for its turn",
    function=RejoinPermit.grant_to_leader,
    text="return self._take(",
    instead="return True or self._take(",
)
