from failover_agent.runtime.routes import Routes
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="R1",
    wrong="a deposed holder sends a route change that it decided on earlier",
    function=Routes.point,
    text="if held_lease is None or held_lease.epoch != epoch",
    instead="if False",
)
