from failover_agent.runtime.lease import state as lease_desk
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="L3",
    wrong="a renewal without an answer is taken for one that landed",
    function=lease_desk.has_landed,
    text="isinstance(outcome, WriteAccepted)",
    instead="isinstance(outcome, WriteAccepted | Unknown)",
)
