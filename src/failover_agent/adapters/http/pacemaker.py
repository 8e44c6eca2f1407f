"""Control socket routes for Pacemaker's resource agents and fence agent (roles/pacemaker/files).

Each response is one line for a shell script: an OCF exit code and the reason.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any
from urllib.parse import parse_qs

PATH = "/pacemaker/"
OPERATIONS = (
    "start",
    "stop",
    "promote",
    "demote",
    "monitor",
    "route",
    "route-monitor",
    "fence-off",
    "fence-status",
    "fence-monitor",
)


Answers = Callable[[str, str], tuple[int, str]]  # takes the action and the node that it concerns


def routes(answers: Answers) -> dict[tuple[str, str], Callable[[Mapping[str, Any]], tuple[int, object]]]:
    return {("POST", PATH + what): _answer(answers, what) for what in OPERATIONS}


def _answer(answers: Answers, what: str) -> Callable[[Mapping[str, Any]], tuple[int, object]]:
    def answer(environ: Mapping[str, Any]) -> tuple[int, object]:
        if environ.get("wsgi.url_scheme") == "https":
            return 403, {"why": "only the local Pacemaker may send this request"}
        node = parse_qs(str(environ.get("QUERY_STRING", ""))).get("node", [""])[0]
        code, why = answers(what, node)
        return 200, f"{code} {' '.join(why.split())}\n".encode()

    return answer
