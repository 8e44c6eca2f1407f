from failover_agent.core.facts import regions
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="X3",
    wrong="a writer that sees a later term closes its gate, but never follows",
    function=regions.later_term,
    text="if own and s.partner",
    instead='if own and own.state != "writer" and s.partner',
)
