from primacy_base.common.progress import Watch
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="slow work",
    wrong="every sign counts as progress, so work that hangs is never ended",
    function=Watch.left_s,
    text="self._has_advanced()",
    instead="self._signs",
)
