from failover_agent.core.network import nat
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="W3",
    wrong="two nodes repair the same route table at once",
    function=nat._is_being_changed,
    text="seen.now < changed_at + TURN_S",
    instead="False",
)
