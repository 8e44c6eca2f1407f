from failover_agent.core.replication.subscriptions import may_have_skipped
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="C1",
    wrong="a subscription that had not yet been made to wait continues after a failover",
    function=may_have_skipped,
    text=" or one.synchronous_commit not in _WAITS",
    instead="",
)
