from failover_agent.runtime.actions.timeline_numbers import TimelineNumbers
from tests.sim.mutants import Mutant
from tests.sim.regions.postgres import PairedPostgres

MUTANT = Mutant(
    rule="X4",
    wrong="both clusters take the next free timeline ID",
    function=TimelineNumbers.take,
    text="self._parity is not None",
    instead="False",
    also=Mutant("X4", "", PairedPostgres.promote, "above = next_own(", "_ = next_own("),
)
