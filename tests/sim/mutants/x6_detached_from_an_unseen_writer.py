from failover_agent.runtime.regions import membership
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="X6",
    wrong="a plain detach promotes a standby cluster whose writer is down",
    function=membership.detach,
    text="_refuse_unseen_writer(step, own)",
    instead="pass",
)
