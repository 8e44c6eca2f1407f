from failover_agent.core.failover import claiming
from failover_agent.core.lease import suspicion
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="N3",
    wrong="a lease offered to one node goes to the first claimant",
    function=suspicion.is_free,
    text='seen.item.offered_to in ("", me)',
    instead="True",
    also=Mutant(
        "N3",
        "",
        claiming.why_not,
        "chosen.winner == s.me.name and not waits",
        "(item.offered_to or chosen.winner == s.me.name) and not waits",
    ),
)
