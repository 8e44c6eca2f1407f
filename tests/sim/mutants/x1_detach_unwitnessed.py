from failover_agent.runtime.regions import membership
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="X1",
    wrong="a writer detaches without writing the witness",
    function=membership._end_as_writer,
    text="step.write_witness(Witness(own.term, ended=True), before)",
    instead="pass",
)
