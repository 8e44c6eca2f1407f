from tests.sim.mutants import Mutant
from tests.sim.pacemaker import SimPacemaker

MUTANT = Mutant(
    rule="D7",
    wrong="PostgreSQL runs on where no agent answers Pacemaker's order to stop",
    function=SimPacemaker._stop,
    text="host.postgres.crash()",
    instead="pass",
)
