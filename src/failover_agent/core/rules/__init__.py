"""What this node does next.

Everything that can change a node's course is in this folder; nothing here touches the
world. Which standby may take the lease is a question that rules ask: `core/failover/election.py`.
Rules are tried from the top and the first that holds wins, so a rule may rely on every
rule above it having failed.

Invariant: no rule below `fence` can be reached by a node that might be writing without a
lease it can prove, and only rules that name `the_lease_is_mine` promote, start a primary
or serve. tests/unit/core/test_rules_exhaustive.py enumerates this.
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
    known: dict[Fact, bool] = {}  # facts are pure, and many rules ask the same
    for rule in RULES:
        for fact in rule.when:
            if fact not in known:
                known[fact] = fact(seen)
            if not known[fact]:
                break
        else:
            detail = rule.detail(seen)
            because = f"{rule.because}: {detail}" if detail else rule.because
            return Decision(rule.name, rule.then(seen), because)
    raise AssertionError("the last rule must hold for every snapshot")
