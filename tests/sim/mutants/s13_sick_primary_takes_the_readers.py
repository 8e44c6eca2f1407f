from failover_agent.core.failover import revocation
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="S13",
    wrong="a primary that loses all standbys at once routes their readers to itself",
    function=revocation.i_suspect_myself,
    text="item is not None",
    instead="False",
)
