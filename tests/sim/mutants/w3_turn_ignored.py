from failover_agent.core.network import nat
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="W3",
    wrong="two nodes repair the same route table at once",
    function=nat._is_somebodys_turn,
    text="seen.now < noted_at + TURN_S",
    instead="False",
)
