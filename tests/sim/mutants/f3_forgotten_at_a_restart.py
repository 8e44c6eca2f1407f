from failover_agent.runtime.quorum.seals import Sealer
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="F3",
    wrong="a restarted agent does not reapply its seal",
    function=Sealer.begin,
    text="_from_state_file(saved) if saved is not None else None",
    instead="None",
)
