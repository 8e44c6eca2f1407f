from failover_agent.core.facts import regions
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="X2",
    wrong="a takeover does not wait if the partner's lease followed in an earlier term",
    function=regions.term_to_begin,
    text=" and theirs.term == own.term\n",
    instead="\n",
)
