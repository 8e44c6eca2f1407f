from failover_agent.core.failover import pacemaker
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="D3",
    wrong="a node's score changes constantly",
    function=pacemaker.score,
    text="else FIRST - PER_NAME * rank",
    instead="else FIRST - PER_NAME * rank - int(4 * s.now) % 7",
)
