from failover_agent.runtime.lease.state import LeaseState
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="L8",
    wrong="the next run relies on the extension until its first renewal is confirmed",
    function=LeaseState.prepare_renewal,
    text="        self.shorten(self.ends(pending))\n",
    instead="        if old.suspect_after_s == old.ttl_s:\n"
    "            self.pending = pending\n"
    "            return\n"
    "        self.shorten(self.ends(pending))\n",
    also=Mutant(
        rule="L8",
        wrong="",
        function=LeaseState.unchallenged_until,
        text="if pending is not None:",
        instead="if pending is not None and held_lease.item.suspect_after_s < held_lease.item.ttl_s:",
    ),
)
