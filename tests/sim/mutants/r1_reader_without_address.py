from failover_agent.core.network import endpoints
from failover_agent.runtime.endpoint_router import EndpointRouter
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="R1",
    wrong="readers are routed to a standby that has not bound the virtual IP",
    function=endpoints.choose,
    text="if c.has_address and _can(",
    instead="if _can(",
    also=Mutant(
        rule="R1",
        wrong="and that is not rechecked before the call",
        function=EndpointRouter._has_address,
        text="isinstance(peer, PeerReport) and",
        instead="True or",
    ),
)
