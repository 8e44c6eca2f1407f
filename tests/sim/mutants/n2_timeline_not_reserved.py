from failover_agent.runtime.actions.timeline_numbers import TimelineNumbers
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="N2",
    wrong="a node that others follow is promoted before the lease has reserved its timeline",
    function=TimelineNumbers.take,
    text="if lacking and",
    instead="if False and",
)
