from failover_agent.runtime.agent import Agent
from failover_agent.runtime.lease.keeper import LeaseKeeper
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="P1",
    wrong="a sealed member promises while its claim is pending, then acts on the claim",
    function=LeaseKeeper.promise,
    text="lease.held_lease is None and lease.pending is not None",
    instead="False",
    also=Mutant("P1", "", Agent.promise, "self.context.sealer.sealed_version()", "(0, 0)"),
)
