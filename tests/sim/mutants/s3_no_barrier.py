from failover_agent.core.replication import quorum
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="S3",
    wrong="the item counts on members that have not flushed what was acknowledged before",
    function=quorum._tighten,
    text="behind = behind_barrier(at.barrier, at.flushed)",
    instead="behind = ()",
)
