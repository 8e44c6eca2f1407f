from failover_agent.runtime.regions import switching
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="X2",
    wrong="a takeover writes only its own lease",
    function=switching.take_over,
    text="step.write_witness(Witness(term), before)",
    instead="_take_without_witness(step, own, term)",
)
