from failover_agent.runtime.regions.archive_replay import ArchiveReplay
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="X9",
    wrong="a takeover that has all of the archive no longer waits for the partner's permission to end",
    function=ArchiveReplay.add_to,
    text="replays_archive=replays",
    instead="replays_archive=replays, waited_s=99.0 if replay and replay._ahead else seen.partner.waited_s",
)
