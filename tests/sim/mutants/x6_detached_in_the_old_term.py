from failover_agent.runtime.regions import membership
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="X6",
    wrong="a standby cluster whose partner is gone detaches in the partner's term",
    function=membership._leave_partner,
    text="if not continues:",
    instead="if not (term := own.term):",
    also=Mutant("X6", "", membership._outwait_writer, "    clock = step", "    return\n    clock = step"),
)
