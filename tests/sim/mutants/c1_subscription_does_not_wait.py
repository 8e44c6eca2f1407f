from failover_agent.core.replication.subscriptions import await_standbys
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="C1",
    wrong="a subscription keeps synchronous_commit = off",
    function=await_standbys,
    text="if seen.primary and due:",
    instead="if False:",
)
