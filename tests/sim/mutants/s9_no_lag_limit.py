from failover_agent.core.failover import election
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="S9",
    wrong="a standby beyond the lag limit may claim",
    function=election.unfit,
    text="if lag > lag_limit_bytes",
    instead="if lag < 0",
)
