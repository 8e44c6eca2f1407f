from failover_agent.core.regions import readiness
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="X7",
    wrong="a switchover gives the term to a cluster that cannot serve",
    function=readiness.obstacle,
    text="_of_node(answer.report) or answer.obstacle",
    instead="None",
)
