from failover_agent.core.facts import peers
from failover_agent.runtime.context import AgentContext
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="X3",
    wrong="a diverged standby leader counts as streaming whenever its receiver has connected",
    function=AgentContext.verified,
    text="with_verified_stream(server, self.regions.source)",
    instead="server",
    also=Mutant(
        "N9", "", peers.my_wal_has_diverged, "has_replayed_past_the_fork(s.server, holder.server)", "False"
    ),
)
