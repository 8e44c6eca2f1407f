from failover_agent.core.facts import peers as other_facts
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="N2",
    wrong="a node with diverged WAL follows without a rewind",
    function=other_facts.my_wal_has_diverged,
    text="holder is None",
    instead="True",
)
