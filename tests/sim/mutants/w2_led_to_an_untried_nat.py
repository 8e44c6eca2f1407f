from failover_agent.core.network import nat
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="W2",
    wrong="a table is led to any NAT instance, not to the one by which the repairing node gets out",
    function=nat.decide,
    text="mine = my_nat(seen)",
    instead="mine = my_nat(seen) and seen.nats[-1]",
)
