from failover_agent.runtime.actions.timeline_numbers import TimelineNumbers
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="N2",
    wrong="a node with followers is promoted before its timeline is reserved",
    function=TimelineNumbers.take,
    text="if lacking and",
    instead="if False and",
)
