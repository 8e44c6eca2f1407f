from failover_agent.runtime.lease.state import LeaseState
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="no needless failover",
    wrong="one missing response ends the lease",
    function=LeaseState.send,
    text="self.journal.holders_problem(RENEWAL, outcome)",
    instead='self.drop("no answer")',
)
