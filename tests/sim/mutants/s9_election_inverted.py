from failover_agent.core.failover import election
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="S9",
    wrong="the node with the least WAL is elected",
    function=election._rank,
    text="-on_the_line(c.server, lease)",
    instead="on_the_line(c.server, lease)",
)
