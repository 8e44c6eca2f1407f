from tests.sim.logical_postgres import LogicalPostgres
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="C2",
    wrong="the lease names a new sync set before consumers wait for it",
    function=LogicalPostgres.hold_consumers_with,
    text="self.held = tuple(s.slot_name(member) for member in wait.members)",
    instead="pass",
)
