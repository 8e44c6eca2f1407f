"""docs/reference/errors.md, from the entries of `failoverctl explain`."""

from __future__ import annotations

from manual.entries import entry
from primacy.node.ctl.topics import all_topics

PAGE = """\
# Errors

Playbooks, `primacy`, `failoverctl` and the nodes' journals report errors and warnings by these names.
`primacy explain NAME` on the controller and `failoverctl explain NAME` on a node print the same text. A node
has the text from when its release was built. `primacy migrate` also passes on PostgreSQL's own errors, under
names such as `InsufficientPrivilege`.

In the JSON of `failoverctl`, each problem has the fields `error` (the name), `object`, `value` (what was
found), `expected`, `remedy` (for this case) and `message`. The agent's journal logs them as `event=trouble`.

`primacy doctor` changes nothing: it checks IAM permissions with dry runs in EC2 and a DynamoDB write
whose condition cannot hold. It needs no running agent and finishes within 30 s.

"""


def page() -> str:
    errors = sorted((topic for topic in all_topics() if topic.kind == "error"), key=lambda topic: topic.name)
    entries = (entry(one.name, one.meaning, {"What to do": one.remedy}, level=2) for one in errors)
    return PAGE + "\n".join(entries)
