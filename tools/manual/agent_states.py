"""docs/reference/agent-states.md, from the agent's rules, its alarms and the words of its status."""

from __future__ import annotations

from failover_agent.core.monitoring.alarms import ALARMS
from failover_agent.core.monitoring.member_states import MEMBER_STATES
from failover_agent.core.rules import RULES
from manual.table import table

RULES_HEAD = """\
# Agent states

How an agent reports what it is doing. `primacy explain NAME` prints the same text.

## In the journal

    journalctl -u failover-agent -o cat | grep event=decision

Several times a second, an agent evaluates these rules from the top and follows the first that matches.
It logs each change: `rule=` names the rule and `because=` gives the reason.

"""

STATUS_HEAD = """
## In `primacy status`

The status is one node's view. If nodes disagree, the lease decides, not the majority.

"""

STATUS_FOOT = """
While a long job runs, the state shows its name and progress: `rewind 40 %`, `clone …`. Programs
should read the name from the member's field `job` in `--json`.
"""

ALARMS_HEAD = """
## Alarms

Alarms appear in red in `primacy status`, as `event=alarm` in the journal and as `primacy_alarm` in the
[metrics](metrics.md). An alarm is raised at half of its limit, before the agent acts.
`event=alarm-over` clears it.

"""


def page() -> str:
    rules = ((f"`{rule.name}`", rule.because, rule.do or "Nothing.") for rule in RULES)
    states = ((f"`{name}`", meaning) for name, meaning in MEMBER_STATES.items())
    alarms = ((f"`{name}`", alarm.meaning, alarm.agent, alarm.do) for name, alarm in ALARMS.items())
    return "".join(
        (
            RULES_HEAD,
            table(("rule", "reason", "what to do"), rules),
            STATUS_HEAD,
            table(("state", "meaning"), states),
            STATUS_FOOT,
            ALARMS_HEAD,
            table(("alarm", "meaning", "what the agent does", "what to do"), alarms),
        )
    )
