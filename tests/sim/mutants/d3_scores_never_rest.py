from failover_agent.core.failover import pacemaker
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="D3",
    wrong="a node's score changes constantly",
    function=pacemaker.score,
    text="else own",
    instead="else own - int(4 * s.now) % 7",
)
