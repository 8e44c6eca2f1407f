from failover_agent.runtime.regions.archive_replay import ArchiveReplay
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="X9",
    wrong="a takeover leaves the partner's archive unread",
    function=ArchiveReplay.begin,
    text="if self.archive is None:",
    instead="if True:",
)
