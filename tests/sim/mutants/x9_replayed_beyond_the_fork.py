from failover_agent.core.regions import archived_wal
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="X9",
    wrong="a takeover replays its own timeline to the end, although the partner has left it",
    function=archived_wal.plan_replay,
    text="max([standby.timeline, *listing.histories])",
    instead="standby.timeline",
)
