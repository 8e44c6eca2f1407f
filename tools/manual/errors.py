"""docs/reference/errors.md, from the classes of `failover_agent.errors`."""

from __future__ import annotations

import inspect

from failover_agent.errors import every_error
from manual.table import table

PAGE = """\
# Errors

`failoverctl status` and `failoverctl doctor` name what is wrong by one of these names. On a node,
`failoverctl explain NAME` prints the same text.

With `--json` each problem has these fields: `error` (the name), `object` (what is wrong), `value` (what was
found), `expected`, `remedy` (what to do in this very case) and `message`. In the journal of `failover-agent`
the same problems are the lines with `event=trouble`.

`failoverctl doctor` only reads. It proves rights by a dry run in EC2, and by a write to DynamoDB whose
condition cannot hold. It needs no running agent and ends within 30 s.

Playbooks such as `site.yml` run on the controller: `ansible-playbook playbooks/site.yml -i inventory/NAME`.

"""


def page() -> str:
    rows = (
        (f"`{cls.__name__}`", inspect.getdoc(cls) or "", cls.remedy or "Nothing.")
        for cls in sorted(every_error(), key=lambda cls: cls.__name__)
    )
    return PAGE + table(("name", "what it means", "what you do"), rows)
