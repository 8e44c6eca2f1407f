from failover_agent.runtime.lease.keeper import LeaseKeeper
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="F5",
    wrong="a claim uses whichever token is current when it is sent",
    function=LeaseKeeper.claim,
    text="Version(old.epoch, old.token)",
    instead='Version(old.epoch, getattr(lease.store.read(), "token", old.token))',
)
