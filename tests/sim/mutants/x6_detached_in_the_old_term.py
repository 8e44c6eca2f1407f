from failover_agent.runtime.regions import membership
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="X6",
    wrong="a standby cluster whose partner is gone detaches in the partner's term",
    function=membership.detach,
    text='.get("partner_is_gone") is True',
    instead='.get("partner_is_gone") is True and not item.follows',
)
