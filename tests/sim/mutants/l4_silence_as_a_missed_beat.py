from failover_agent.runtime.observe import Observer
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="L4",
    wrong="a token first seen after an outage counts from before it",
    function=Observer._read,
    text="self._known_since(answer, received)",
    instead="(before.read_at if before is not None else received)",
)
