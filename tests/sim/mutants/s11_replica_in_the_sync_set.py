from failover_agent.runtime.observe import Observer
from failover_agent.runtime.quorum.sync_set import SyncSetManager
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="S11",
    wrong="a replica that streams joins the sync set",
    function=Observer.observe,
    text="others=settings.others",
    instead="others=(*settings.others, *settings.replicas)",
    also=Mutant(
        rule="S11",
        wrong="",
        function=SyncSetManager._fits,
        text="report = seen.report_of(name)",
        instead="report = seen.report_of(name)\n    if 'read' in name: return name in observed.flushed",
    ),
)
