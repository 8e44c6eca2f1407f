from failover_agent.core.replication.consumers import quorum_for_consumers
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="C2",
    wrong="consumers wait for no standby once none streams, although commits do",
    function=quorum_for_consumers,
    text=" if len(streaming) >= seen.awaited_count else members",
    instead="",
)
