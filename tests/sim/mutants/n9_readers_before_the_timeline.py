from failover_agent.core.lease import reads
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="N9",
    wrong="a standby admits readers while its receiver is still that of the former primary",
    function=reads._streams_the_holders_timeline,
    text=" and server.timeline >= holder.server.timeline",
    instead="",
)
