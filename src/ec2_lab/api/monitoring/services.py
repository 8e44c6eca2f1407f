"""Dispatch the calls to CloudWatch, CloudWatch Logs and SNS, and evaluate the alarms in the background.

Invariant: no thread runs and no service model is loaded until the region has an alarm or gets such a call.

Simulated:
- [documented] metrics and alarms exist only in their region <CloudWatch user guide: using alarms>
- [documented] CloudWatch speaks JSON, with the error codes of its query protocol, and accepts gzip
  <botocore's service models>
- [not supported by the lab] CloudWatch's query and CBOR protocols, which the locked botocore does not use;
  alarms in CloudFormation stacks
"""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable
from functools import partial

from ec2_lab.api import shapes
from ec2_lab.api.answers import Answer, Refused, json_answer
from ec2_lab.api.calls import Call
from ec2_lab.api.monitoring import dashboards, logs, sns
from ec2_lab.api.monitoring.alarms import Alarms
from ec2_lab.api.monitoring.metrics import REQUEST_BYTES_MAX, Json, Metrics

log = logging.getLogger(__name__)

TICK_S = 10


class Monitoring:
    """The three services. `regions` holds all state that moto does not; `now` returns Unix time."""

    def __init__(self, *saved: Alarms) -> None:
        self.regions = {alarms.region: alarms for alarms in saved}
        self.now: Callable[[], float] = time.time
        self.lock = threading.Lock()
        self._closed = threading.Event()
        self._evaluating = False
        self._start_evaluating()

    def alarms_in(self, region: str) -> Alarms:
        return self.regions.get(region) or self.regions.setdefault(region, Alarms(Metrics(), region))

    def answer(self, call: Call) -> Answer | None:
        """Answer the call, or return None if moto should. Use under `lock`. Raises Refused."""
        if call.service == "sns":
            sns.check(call)
            return None
        if call.service == "logs":
            return logs.answer(call, self.now())
        return self._cloudwatch(call)

    def evaluate(self) -> None:
        with self.lock:
            for alarms in list(self.regions.values()):
                alarms.evaluate(self.now())

    def close(self) -> None:
        self._closed.set()

    def _cloudwatch(self, call: Call) -> Answer | None:
        asked = call.json_body
        if call.protocol != "json" or call.action.startswith("POST "):
            raise NotImplementedError("CloudWatch's query and CBOR protocols")
        if call.action == "PutDashboard":
            dashboards.check(asked.get("DashboardName", ""), asked.get("DashboardBody", ""))
        if "Dashboard" in call.action or ":dashboard/" in asked.get("ResourceARN", ""):
            return None
        if (handler := self._handlers(self.alarms_in(call.region)).get(call.action)) is None:
            raise NotImplementedError(call.action)
        if len(call.body) > REQUEST_BYTES_MAX:
            raise Refused("RequestEntityTooLarge", f"Request size exceeded {REQUEST_BYTES_MAX} bytes", 413)
        code = "InvalidParameterValue" if call.action == "PutMetricData" else "ValidationError"
        shapes.check("cloudwatch", call, code)
        result = handler(asked, self.now())
        self._start_evaluating()
        return json_answer(result)

    def _handlers(self, alarms: Alarms) -> dict[str, Callable[[Json, float], Json]]:
        metrics = alarms.metrics
        return {
            "PutMetricData": metrics.put,
            "GetMetricStatistics": metrics.statistics,
            "GetMetricData": metrics.data,
            "ListMetrics": metrics.listed,
            "PutMetricAlarm": alarms.put,
            "DescribeAlarms": alarms.describe,
            "DescribeAlarmsForMetric": alarms.for_metric,
            "DescribeAlarmHistory": alarms.describe_history,
            "DeleteAlarms": alarms.delete,
            "EnableAlarmActions": partial(alarms.enable_actions, enabled=True),
            "DisableAlarmActions": partial(alarms.enable_actions, enabled=False),
            "SetAlarmState": alarms.set_state,
            **dict.fromkeys(("TagResource", "UntagResource", "ListTagsForResource"), alarms.tagging),
        }

    def _start_evaluating(self) -> None:
        if not self._evaluating and any(alarms.by_name for alarms in list(self.regions.values())):
            self._evaluating = True
            threading.Thread(target=self._keep_evaluating, name="alarms", daemon=True).start()

    def _keep_evaluating(self) -> None:
        while not self._closed.wait(TICK_S - time.time() % TICK_S):
            try:
                self.evaluate()
            except Exception:  # a failed delivery in moto must not end the evaluation of all alarms
                log.exception("evaluating the alarms failed")
