from failover_agent.core.lease import reads
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="S14",
    wrong="the third node admits readers while the sync set has only the other standby",
    function=reads._may_serve_readers,
    text="not the_sync_set_lacks_me(s)",
    instead="True",
)
