from failover_agent.runtime.lease.state import LeaseState
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="L3",
    wrong="the lease counts from the last retry instead of the first attempt",
    function=LeaseState.send,
    text="pending = self.pending\n",
    instead="pending = self.pending and replace(self.pending, first_sent=self.clock.now())\n",
)
