from failover_agent.runtime.lease import state as lease_desk
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="L3",
    wrong="an unanswered renewal counts as accepted",
    function=lease_desk.has_landed,
    text="isinstance(outcome, WriteAccepted)",
    instead="isinstance(outcome, WriteAccepted | Unknown)",
)
