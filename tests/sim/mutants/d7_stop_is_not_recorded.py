from tests.sim.mutants import Mutant
from tests.sim.pacemaker import SimPacemaker

MUTANT = Mutant(
    rule="D7",
    wrong="a restarted agent resumes the promote request of a node that was stopped without it",
    function=SimPacemaker._resource_agent_stops,
    text="host.run_files.pages[STATE_FILE] =",
    instead="_ =",
)
