from failover_agent.adapters.postgres.plan import PostgresPlan
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="X5",
    wrong="a standby leader streams from the partner under its plain name",
    function=PostgresPlan.conninfo,
    text="upstream in self.partners",
    instead="False",
)
