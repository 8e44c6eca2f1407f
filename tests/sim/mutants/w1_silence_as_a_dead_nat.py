from failover_agent.core.network import nat
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="W1",
    wrong="a NAT instance counts as dead if no node behind it reports",
    function=nat._of_table,
    text="is_dead(seen, nat) is True",
    instead="is_dead(seen, nat) is not False",
)
