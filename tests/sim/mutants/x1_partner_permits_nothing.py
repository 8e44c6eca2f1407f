from failover_agent.runtime.regions.contact import Regions
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="X1",
    wrong="a read of the partner's lease gives no write permission",
    function=Regions._accept,
    text="self._learn(theirs.term, sent_at,",
    instead="self._learn(theirs.term, sent_at, for_s=0.0,",
)
