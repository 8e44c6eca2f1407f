from failover_agent.runtime.actions.upgrade import UpgradeSteps
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="U1",
    wrong="the switch judges the new directory by an item from before the commit",
    function=UpgradeSteps._switch,
    text="upgrade_facts.lease_item(seen)",
    instead="seen.item()",
)
