from tests.sim.mutants import Mutant
from tests.support import memory

MUTANT = Mutant(
    rule="L2",
    wrong="a lease write is accepted whatever the current token",
    function=memory._holds,
    text="(current.epoch, current.token) == (condition.epoch, condition.token)",
    instead="current.epoch == condition.epoch",
)
