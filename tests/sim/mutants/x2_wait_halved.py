from failover_agent.core.facts import regions
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="X2",
    wrong="a takeover waits half as long as a write permission lasts",
    function=regions.term_to_begin,
    text="terms.TAKEOVER_WAIT_S",
    instead="terms.TAKEOVER_WAIT_S / 2",
)
