from failover_agent.core.lease import lease_writes
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="S2",
    wrong="a claim keeps the other members in the sync set, although they may lag",
    function=lease_writes.claim,
    text="sync=SyncSet(version=old.sync.version + 1)",
    instead=(
        "sync=SyncSet(kept := tuple(m for m in old.sync.members if m != holder.name),"
        " min(old.sync.k, len(kept)), old.sync.version + 1)"
    ),
    also=Mutant(
        "S2",
        "",
        lease_writes.may_claim_after,
        'mode == "async"',
        'mode == "async" or (before and not members)',
    ),
)
