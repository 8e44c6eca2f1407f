from failover_agent.core.lease import lease_writes
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="L1",
    wrong="a claim does not increment the epoch",
    function=lease_writes.claim,
    text="epoch=old.epoch + 1",
    instead="epoch=old.epoch",
)
