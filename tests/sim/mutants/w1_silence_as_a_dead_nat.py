from failover_agent.core.network import nat
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="W1",
    wrong="a NAT instance of which nobody behind it says anything is taken for dead",
    function=nat._of_table,
    text="is_dead(seen, nat) is True",
    instead="is_dead(seen, nat) is not False",
)
