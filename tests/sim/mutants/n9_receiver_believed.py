from failover_agent.core.replication import streaming
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="N9",
    wrong="a diverged standby counts as streaming whenever its receiver has connected",
    function=streaming.with_verified_stream,
    text="upstream is not None and _can_continue(upstream, server)",
    instead="True",
)
