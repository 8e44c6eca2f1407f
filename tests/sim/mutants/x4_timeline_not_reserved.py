from failover_agent.runtime.actions.timeline_numbers import TimelineNumbers
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="X4",
    wrong="a node that the partner may follow is promoted before its timeline is reserved",
    function=TimelineNumbers.record_claim,
    text=" or old.is_paired",
    instead="",
)
