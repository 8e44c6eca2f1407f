from failover_agent.runtime.lease import resume
from failover_agent.runtime.lease.state import LeaseState
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="L8",
    wrong="the gate follows an extension that is not saved, and stays open when the next run lowers the ttl",
    function=LeaseState._record_accepted_write,
    text="if self.restarts and not self._save(None):",
    instead="if False:",
    also=Mutant("L8", "", resume._resume_by_renewal, "lease.gate.shut()", "pass"),
)
