from failover_agent.core.lease import reads
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="X3",
    wrong="a former writer admits readers before it has streamed",
    function=reads._may_serve_readers,
    text="not own.streamed",
    instead="False",
)
