from failover_agent.core.facts import peers
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="N9",
    wrong="a standby that has replayed past the fork first tries to connect",
    function=peers.my_wal_has_diverged,
    text="has_replayed_past_the_fork(s.server, holder.server)",
    instead="False",
)
