from failover_agent.core.replication.consumers import lacks_copies
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="C3",
    wrong="a rewound standby joins the sync set before it has the slot, and takes over",
    function=lacks_copies,
    text="slot.name not in ready",
    instead="False",
)
