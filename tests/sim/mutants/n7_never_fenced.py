from failover_agent.core.facts import node as facts
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="N7",
    wrong="a primary that lost its lease keeps running",
    function=facts.i_might_be_writing,
    text="return _may_write(s.server)",
    instead="return False",
)
