from failover_agent.core.failover import seals
from failover_agent.runtime.actions import handover
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="N3",
    wrong="a standby's repeated position counts as its current one",
    function=seals.have_every_commit,
    text=" and not r.server.stale",
    instead="",
    also=Mutant(
        rule="S14", wrong="", function=handover._may_show_more, text="report.reads_open", instead="False"
    ),
)
