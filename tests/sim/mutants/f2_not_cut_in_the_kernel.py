from tests.sim.cut import Cutting
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="F2",
    wrong="a seal only clears primary_conninfo, so streaming continues for a while",
    function=Cutting.keep_blocked,
    text="self.refused = self.dropped = name",
    instead="self.refused = name",
    also=Mutant("F2", "", Cutting._end_receiver, "self.streaming = False", "pass"),
)
