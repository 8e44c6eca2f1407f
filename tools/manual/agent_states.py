"""docs/reference/agent-states.md, from the agent's rules, its alarms and the words of its status."""

from __future__ import annotations

from failover_agent.core.monitoring.alarms import ALARMS
from failover_agent.core.rules import RULES
from failover_agent.runtime.status import MEMBER_STATES
from manual.table import table

RULES_HEAD = """\
# Agent states

What a node is doing, by the names that it uses itself. On a node, `failoverctl explain NAME` prints the same
text.

## In the journal

    journalctl -u failover-agent -o cat | grep event=decision

Several times a second an agent tries these rules from the top, and does what the first one says that holds.
The journal has a line for each change: `rule=` names the rule, `because=` says why. "I" is the agent of that
node.

"""

STATUS_HEAD = """
## In `failoverctl status`

Status is what the asked node knows. If nodes disagree, ask each of them: the lease decides, not the majority.

"""

STATUS_FOOT = """
While a long job runs, its name and how far it is stand there instead: `rewind 40 %`, `clone …`.
"""

ALARMS_HEAD = """
## Alarms

In red in `failoverctl status`, `event=alarm` in the journal, `primacy_alarm` in the
[metrics](metrics.md). An alarm comes at half of its limit, before the agent does anything; `event=alarm-over`
ends it.

"""


def page() -> str:
    rules = ((f"`{rule.name}`", rule.because, rule.do or "Nothing.") for rule in RULES)
    states = ((f"`{name}`", meaning) for name, meaning in MEMBER_STATES.items())
    alarms = ((f"`{name}`", alarm.meaning, alarm.agent, alarm.do) for name, alarm in ALARMS.items())
    return "".join(
        (
            RULES_HEAD,
            table(("rule", "what the agent says", "what you do"), rules),
            STATUS_HEAD,
            table(("state", "meaning"), states),
            STATUS_FOOT,
            ALARMS_HEAD,
            table(("alarm", "meaning", "what the agent does", "what you do"), alarms),
        )
    )
