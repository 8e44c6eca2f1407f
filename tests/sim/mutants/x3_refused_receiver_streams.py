from failover_agent.runtime.regions.contact import Regions
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="X3",
    wrong="a diverged standby leader counts as streaming whenever its receiver has connected",
    function=Regions.verified,
    text="with_verified_stream(server, self._source)",
    instead="server",
)
