from failover_agent.core.network import nat
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="W3",
    wrong="a node repairs a table that another one is repairing",
    function=nat._is_somebodys_turn,
    text="seen.now < noted_at + TURN_S",
    instead="False",
)
