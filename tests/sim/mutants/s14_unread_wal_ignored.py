from failover_agent.runtime.actions import handover
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="S14",
    wrong="a crashed primary hands over while the other standby still has WAL in its socket",
    function=handover._may_show_more,
    text="report.reads_open",
    instead="False",
)
