from failover_agent.core.network import nat
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="W2",
    wrong="a table is routed to a NAT instance that the repairing node does not use",
    function=nat.decide,
    text="own_nat = my_nat(seen)",
    instead="own_nat = my_nat(seen) and seen.nats[-1]",
)
