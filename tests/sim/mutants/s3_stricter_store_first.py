from failover_agent.core.replication import quorum
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="S3",
    wrong="the lease assumes more before PostgreSQL waits for it",
    function=quorum.next_step,
    text="return SetPostgres(at.wanted)",
    instead=(
        "return SetPostgres(at.wanted) if of_item(at.sync) == at.wanted"
        " else WriteItem(SyncSet(at.wanted.members, at.wanted.k, at.sync.version + 1))"
    ),
)
