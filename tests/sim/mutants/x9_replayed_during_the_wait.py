from failover_agent.runtime.regions.archive_replay import ArchiveReplay
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="X9",
    wrong="a standby leader replays the archive while the partner may still fail over",
    function=ArchiveReplay.add_to,
    text="region_facts.our_term_may_begin(seen)",
    instead="True",
)
