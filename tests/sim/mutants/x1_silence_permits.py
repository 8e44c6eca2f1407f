from failover_agent.runtime.regions.contact import Regions
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="X1",
    wrong="the partner's silence counts as write permission, although there is a witness",
    function=Regions.round,
    text="self.partner.witness is None and ",
    instead="",
)
