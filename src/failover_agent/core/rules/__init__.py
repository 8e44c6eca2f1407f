"""The decision rules, which choose this node's next action.

Every decision about a node's role is made in this package, without I/O. `core/failover/election.py` ranks the
standbys. Rules are tried in order and the first match wins, so each may assume that none above matched.

Invariant: a node that might be writing without a valid lease never reaches a rule below `fence`, and only
rules that require `i_hold_the_lease` promote, start a primary or serve.
tests/unit/core/test_rules_exhaustive.py checks this exhaustively.
"""

from __future__ import annotations

from failover_agent.core.rules.lease_holder import LEASE_HOLDER
from failover_agent.core.rules.restoring import RESTORING
from failover_agent.core.rules.rule import Decision, Fact
from failover_agent.core.rules.safety import SAFETY
from failover_agent.core.rules.standby import STANDBY
from failover_agent.core.rules.takeover import TAKEOVER
from failover_agent.core.snapshot import Snapshot

RULES = (*SAFETY, *RESTORING, *LEASE_HOLDER, *TAKEOVER, *STANDBY)


def decide(seen: Snapshot) -> Decision:
    """Choose the next step. Same snapshot, same decision, on every node."""
    results: dict[Fact, bool] = {}  # facts are pure, and many rules share them
    for rule in RULES:
        for fact in rule.when:
            if fact not in results:
                results[fact] = fact(seen)
            if not results[fact]:
                break
        else:
            detail = rule.detail(seen)
            because = f"{rule.because}: {detail}" if detail else rule.because
            return Decision(rule.name, rule.then(seen), because)
    raise AssertionError("the last rule must hold for every snapshot")
