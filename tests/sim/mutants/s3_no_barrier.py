from failover_agent.core.replication import quorum
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="S3",
    wrong="the lease relies on members that have not flushed earlier commits",
    function=quorum._tighten,
    text="behind = behind_barrier(at.barrier, at.flushed)",
    instead="behind = ()",
)
