from failover_agent.core.failover import fencing
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="fencing",
    wrong="a node is promoted although the policy is to wait for a fence that nobody saw",
    function=fencing.waited_for,
    text='if fencing.when_unanswered == "wait" or',
    instead="if",
)
