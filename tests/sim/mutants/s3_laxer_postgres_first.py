from failover_agent.core.replication import quorum
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="S3",
    wrong="PostgreSQL waits for less while the lease still assumes more",
    function=quorum.next_step,
    text="return WriteItem(laxer(at.sync, at.shown, at.wanted))",
    instead="return SetPostgres(at.wanted)",
)
