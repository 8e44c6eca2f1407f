from failover_agent.core.failover import election
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="S9",
    wrong="the node with the least WAL is elected",
    function=election._rank,
    text="-lsn_on_lease_timeline(c.server, lease)",
    instead="lsn_on_lease_timeline(c.server, lease)",
)
