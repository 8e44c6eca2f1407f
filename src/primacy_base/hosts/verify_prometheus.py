"""Wait until Prometheus scrapes every running host and evaluates its rules, and Alertmanager is ready."""

from __future__ import annotations

import json
import urllib.request
from collections.abc import Iterator
from typing import Any

from ..common.errors import Failure
from ..common.wait import poll
from .system import must

WITHIN_S = 120.0  # Prometheus replays its WAL first
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def check_config(path: str) -> None:
    """Raise Failure unless Prometheus would accept its configuration and rules."""
    hint = "correct what promtool names, then repeat the command. The database is not affected."
    must("PrometheusNotReady", hint, "promtool", "check", "config", path)


def get(port: int, path: str) -> Any:
    with DIRECT.open(f"http://127.0.0.1:{port}/api/{path}", timeout=10) as response:
        return json.load(response)


def problems(running: list[str], target_count: int, rule_count: int) -> Iterator[str]:
    targets = get(9090, "v1/targets")["data"]["activeTargets"]
    if len(targets) != target_count:
        yield f"{len(targets)} of {target_count} targets are loaded"
    for target in targets:
        labels = target["labels"]
        if labels["node"] in running and target["health"] != "up":
            yield f"{labels['job']} on {labels['node']}: {target['lastError'] or 'not scraped yet'}"
    rules = [rule for group in get(9090, "v1/rules")["data"]["groups"] for rule in group["rules"]]
    if len(rules) != rule_count:
        yield f"{len(rules)} of {rule_count} rules are loaded"
    for rule in rules:
        if rule["health"] != "ok":
            yield f"rule {rule['name']}: {rule.get('lastError') or 'not evaluated yet'}"
    if not get(9090, "v1/alertmanagers")["data"]["activeAlertmanagers"]:
        yield "Prometheus knows no Alertmanager"
    get(9093, "v2/status")


def verify(running: list[str], targets: int, rules: int) -> None:
    """Take the hosts that must answer, and the numbers of targets and rules."""
    for _ in poll(WITHIN_S, 2):
        try:
            found = list(problems(running, targets, rules))
        except OSError as error:
            found = [f"Prometheus or Alertmanager does not answer: {error}"]
        if not found:
            return
    hint = "read `primacy logs --node mon1`. On a host that you created, open port 9100 to mon1."
    raise Failure("PrometheusNotReady", f"{'; '.join(found)}. The database is not affected.", hint)
