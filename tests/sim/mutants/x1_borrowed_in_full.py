from failover_agent.runtime.regions.contact import Regions
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="X1",
    wrong="what is left of a member's write permission counts as a fresh one",
    function=Regions._borrow_permission,
    text=", for_s=left_s",
    instead="",
)
