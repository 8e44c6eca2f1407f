from failover_agent.runtime.lease import received_heartbeats
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="L4",
    wrong="a token counts as known since the first pulse with another one",
    function=received_heartbeats.HeardPulses.knows_since,
    text="return since if pulse == Pulse(item.epoch, item.token) else None",
    instead="return since if pulse is not None else None",
)
