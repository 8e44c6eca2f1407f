"""The agent's errors: one class for each condition that a caller may handle differently.

`failoverctl explain` and docs/reference/errors.md print each class's docstring (the meaning) and its `remedy`
(what to do), so write both for the operator on call.
"""

from failover_agent.errors.backup import *
from failover_agent.errors.cloud import *
from failover_agent.errors.cluster import *
from failover_agent.errors.node import *
from failover_agent.errors.regions import *
from primacy_base.common.errors import *
