from failover_agent.runtime.quorum.rejoin_permit import RejoinPermit
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="N5",
    wrong="a rewind waits for the permit that the lost primary might have",
    function=RejoinPermit._former_primary,
    text="return claimed.last_holder",
    instead='return ""',
)
