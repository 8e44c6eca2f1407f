from failover_agent.core.facts import regions
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="X2",
    wrong="a standby leader takes a switchover's term without all of its WAL",
    function=regions.term_to_begin,
    text="theirs.term if has_all else 0",
    instead="theirs.term",
)
