from failover_agent.runtime.regions import switching
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="X2",
    wrong="a takeover reports its position at the order, although more WAL arrived",
    function=switching.take_over,
    text='result | {"loss": as_promoted(step, loss, highest)}',
    instead='result | {"loss": loss}',
)
