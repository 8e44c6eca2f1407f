from failover_agent.core.lease import suspicion
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="F6",
    wrong="members ignore the holder's suspect_after and use their own",
    function=suspicion.suspects_after_s,
    text="max(own.shortest_suspect_after_s, item.suspect_after_s or own.suspect_after_s)",
    instead="own.shortest_suspect_after_s",
)
