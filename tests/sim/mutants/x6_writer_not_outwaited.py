from failover_agent.runtime.regions import membership
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="X6",
    wrong="a standby cluster whose partner is gone is promoted without the wait",
    function=membership._outwait_writer,
    text="if _tells_witness(step, term) or not _has_waited(step, term):",
    instead="if _tells_witness(step, term) and False:",
)
