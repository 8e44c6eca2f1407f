from failover_agent.core.lease import promises
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="P1",
    wrong="a promise forbids nothing",
    function=promises.binds,
    text="given is not None and now < given.until",
    instead="False",
)
