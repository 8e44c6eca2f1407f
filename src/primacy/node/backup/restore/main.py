"""`primacy-node restore`: runs `new_cluster`. The request is on standard input."""

from __future__ import annotations

import contextlib
import json
import sys
from typing import Any

from primacy.node.backup.restore.new_cluster import NewCluster, Request
from primacy_base.common import records
from primacy_base.common.errors import Failure


def main() -> dict[str, Any]:
    request = records.from_json(Request, json.load(sys.stdin))
    try:
        with contextlib.redirect_stdout(sys.stderr):
            return NewCluster(request).run()
    except OSError as error:
        raise Failure("RestoreFailed", str(error)) from error
