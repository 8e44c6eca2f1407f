from failover_agent.runtime.lease.state import LeaseState
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="no needless failover",
    wrong="one missing response ends the lease",
    function=LeaseState.send,
    text='self.journal.problem("the lease\'s renewal", outcome)',
    instead='self.drop("no answer")',
)
