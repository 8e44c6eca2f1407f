"""`python -m failover_agent.restore REQUEST`: runs `new_cluster`, and writes result.json beside it."""

from __future__ import annotations

import json
import sys
from pathlib import Path

from failover_agent.errors import AgentError
from primacy.node.backup.restore.new_cluster import NewCluster, Request
from primacy_base.common import records
from primacy_base.common.errors import Failure


def main() -> None:
    request = Path(sys.argv[1])
    result = request.with_name("result.json")
    result.unlink(missing_ok=True)
    try:
        result.write_text(json.dumps(NewCluster(records.load(Request, request)).run()))
    except AgentError as error:
        sys.exit(str(error))
    except OSError as error:
        sys.exit(str(Failure("RestoreFailed", str(error))))


if __name__ == "__main__":
    main()
