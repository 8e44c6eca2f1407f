from failover_agent.core.failover import seals
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="N3",
    wrong="where no standby has the dead primary's last bytes, any of them inherits",
    function=seals.have_every_commit,
    text="eligible_by_seals(item.but(sync=sync), answers)",
    instead="answers",
)
