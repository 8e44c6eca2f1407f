from failover_agent.runtime.lease import received_heartbeats
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="L4",
    wrong="a token counts as seen since a heartbeat that carried another",
    function=received_heartbeats.ReceivedHeartbeats.knows_since,
    text="return since if heartbeat == Heartbeat(item.epoch, item.token) else None",
    instead="return since if heartbeat is not None else None",
)
