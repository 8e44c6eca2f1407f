from failover_agent.runtime.lease.failsafe import Failsafe
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="P6",
    wrong="a lapsed lease is resumed without a removed node that it still lets claim",
    function=Failsafe._must_agree,
    text="{*claimants, *self._members}",
    instead="self._members",
)
