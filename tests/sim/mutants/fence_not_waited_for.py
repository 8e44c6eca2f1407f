from failover_agent.core.failover import fencing
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="fencing",
    wrong="promotion does not wait for unconfirmed fencing, against the policy",
    function=fencing.waited_for,
    text='if fencing.when_unanswered == "wait" or',
    instead="if",
)
