from failover_agent.runtime.regions.contact import Regions
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="X1",
    wrong="a read of the witness gives no write permission",
    function=Regions.read_witness,
    text="is_taken=True",
    instead="is_taken=True, for_s=0.0",
)
