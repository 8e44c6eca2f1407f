from failover_agent.runtime.actions import handover
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="N3",
    wrong="the lease is released while a dead postmaster's backends still run",
    function=handover.recover_primary,
    text="context.ports.postgres.kill(may_linger=was_serving)",
    instead="pass",
)
