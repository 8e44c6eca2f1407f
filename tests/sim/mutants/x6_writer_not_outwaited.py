from failover_agent.runtime.regions import membership
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="X6",
    wrong="a standby cluster whose partner is gone is promoted without the wait",
    function=membership._outwait_writer,
    text="    tells_witness()\n    clock.wait(threading.Event(), terms.TAKEOVER_WAIT_S)\n",
    instead="    tells_witness()\n",
)
