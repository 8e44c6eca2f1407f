"""docs/reference/errors.md, from the classes of `failover_agent.errors`."""

from __future__ import annotations

import inspect

from failover_agent.errors import every_error
from manual.table import table

PAGE = """\
# Errors

`failoverctl status` and `failoverctl doctor` report problems by these names. On a node,
`failoverctl explain NAME` prints the same text.

With `--json` each problem has the fields `error` (the name), `object`, `value` (what was found), `expected`,
`remedy` (for this case) and `message`. The journal of `failover-agent` logs them as `event=trouble`.

`failoverctl doctor` changes nothing: it checks IAM permissions with dry runs in EC2 and a DynamoDB write
whose condition cannot hold. It needs no running agent and finishes within 30 s.

Playbooks such as `site.yml` run on the controller: `ansible-playbook playbooks/site.yml -i inventory/NAME`.

"""


def page() -> str:
    rows = (
        (f"`{cls.__name__}`", inspect.getdoc(cls) or "", cls.remedy or "Nothing.")
        for cls in sorted(every_error(), key=lambda cls: cls.__name__)
    )
    return PAGE + table(("name", "meaning", "what to do"), rows)
