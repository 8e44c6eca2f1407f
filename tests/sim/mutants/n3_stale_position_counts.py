from failover_agent.core.failover import seals
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="N3",
    wrong="a standby's repeated position counts as its current one",
    function=seals.have_every_commit,
    text=" and not r.server.stale",
    instead="",
)
