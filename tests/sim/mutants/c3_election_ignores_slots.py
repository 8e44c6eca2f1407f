from failover_agent.core.failover.election import preference
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="C3",
    wrong="the standby without the slot wins, although another has it and as much WAL",
    function=preference,
    text="c.ready_slots or 0",
    instead="0",
)
