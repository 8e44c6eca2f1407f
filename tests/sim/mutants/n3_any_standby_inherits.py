from failover_agent.core.failover import seals
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="N3",
    wrong="if no standby has all of the crashed primary's WAL, any may succeed it",
    function=seals.have_every_commit,
    text="eligible_by_seals(item.but(sync=sync), answers)",
    instead="answers",
)
