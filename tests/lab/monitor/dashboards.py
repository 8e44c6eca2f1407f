"""Runs every query of the Grafana dashboards against a Prometheus, as Grafana would."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

FOLDER = Path(__file__).parents[3] / "roles/prometheus/files/grafana/dashboards"
# Takes a path with its query string, such as /api/v1/query?query=up, and returns the body, also of an error.
Get = Callable[[str], str]
INTERVALS = {"__rate_interval": "1m", "__interval": "15s", "__range": "6h"}
# These may be empty on a healthy cluster. Like all others, they must be valid and name metrics that exist.
MAY_BE_EMPTY = {"Firing alerts", "Takeovers", "Since the last verification", "Since the last restore test"}
# Until their first event, only the reference lists these. Prometheus itself makes ALERTS.
NOT_SCRAPED_YET = {"primacy_backup_verify_timestamp_seconds", "primacy_backup_proof_timestamp_seconds"}
# Only a pair has these.
MAY_BE_EMPTY |= {
    "Lag of the standby cluster, if there is one",
    "WAL that the standby cluster has not replayed",
}
ONLY_IN_A_PAIR = {"primacy_partner_info", "primacy_partner_lag_seconds", "primacy_partner_lag_bytes"}
REFERENCE = Path(__file__).parents[3] / "docs/reference/metrics.md"


def problems(get: Get) -> list[str]:
    """Return what is wrong with the dashboards' queries.

    Needs a healthy cluster with backups and a pooler, and two scrapes of every target.
    """
    known = {"ALERTS", *_data(get, "label/__name__/values")}
    known |= {name for name in NOT_SCRAPED_YET | ONLY_IN_A_PAIR if f"`{name}`" in REFERENCE.read_text()}
    files = sorted(FOLDER.glob("*.json"))
    assert files
    return [
        f"{file.name}: {why}" for file in files for why in _check(get, json.loads(file.read_text()), known)
    ]


def _check(get: Get, dashboard: Mapping[str, Any], known: set[str]) -> Iterator[str]:
    values = dict(INTERVALS)
    for variable in dashboard["templating"]["list"]:
        if variable["type"] == "query":
            selector, label = re.findall(r"^label_values\((.+), (\w+)\)$", variable["query"])[0]
            if not (found := _data(get, f"label/{label}/values", {"match[]": _filled(selector, values)})):
                yield f"the variable {variable['name']} has no values"
                return
            values[variable["name"]] = f"({'|'.join(found)})" if variable.get("multi") else found[0]
    queries = [(mark["name"], mark["target"]["expr"], set()) for mark in dashboard["annotations"]["list"]]
    queries += [(p["title"], t["expr"], _labels(p, t)) for p in dashboard["panels"] for t in p["targets"]]
    for title, query, labels in queries:
        if unknown := set(re.findall(r"(\w+)\{", query)) - known:
            yield f"{title}: there is no metric {', '.join(sorted(unknown))}"
        series = _data(get, "query", {"query": _filled(query, values)})["result"]
        if title in MAY_BE_EMPTY:
            continue
        if all(one["value"][1] == "NaN" for one in series):
            yield f"{title}: no data from {query}"
        elif missing := {label for label in labels for one in series if label not in one["metric"]}:
            yield f"{title}: a series lacks the label {', '.join(sorted(missing))}"


def _labels(panel: Mapping[str, Any], target: Mapping[str, Any]) -> set[str]:
    """Return the labels that the panel shows, in its legend or as columns."""
    columns = (
        label for step in panel.get("transformations", ()) for label in step["options"]["renameByName"]
    )
    return {*re.findall(r"\{\{(\w+)\}\}", target["legendFormat"]), *columns}


def _filled(query: str, values: Mapping[str, str]) -> str:
    return re.sub(r"\$(\w+)", lambda found: values[found[1]], query)


def _data(get: Get, path: str, parameters: Mapping[str, str] | None = None) -> Any:
    answer = json.loads(get(f"/api/v1/{path}?{urlencode(parameters or {})}"))
    assert answer["status"] == "success", (parameters, answer)
    return answer["data"]
