"""Run `primacy.node.backup.restore.preview` on the controller. Changes nothing.

Usage: plan_restore FUNCTION JSON_ARGUMENTS. Prints JSON with the `answer`, or the reason it was `refused`.
"""

from __future__ import annotations

import json
import sys

from failover_agent.errors import AgentError
from primacy.node.backup.restore import preview

if __name__ == "__main__":
    try:
        told = {"answer": getattr(preview, sys.argv[1])(**json.loads(sys.argv[2])), "refused": ""}
    except AgentError as error:
        told = {"answer": "", "refused": f"{error.args[0]}. HINT: {error.hint}"}
    json.dump(told, sys.stdout)
