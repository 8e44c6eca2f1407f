"""CloudWatch's alarms on single metrics: their API, their history and their notifications.

Simulated:
- [documented] a period is 10, 20 or 30 s or whole minutes; all periods span at most a day, or a week if each
  has an hour or more; M is at most N <CloudWatch API: PutMetricAlarm>
- [documented] a new alarm is INSUFFICIENT_DATA; an update keeps the state and the tags <CloudWatch API:
  PutMetricAlarm>
- [documented] alarms are evaluated each minute, high-resolution ones every 10 s; actions run only when the
  state changes, also by SetAlarmState <CloudWatch user guide: using alarms>
- [documented (fields), assumed (wording of the reason)] the JSON message and the subject sent to SNS
  <CloudWatch user guide: notifying users on alarm changes>
- [documented] an action's topic need not exist: the failure shows only in the alarm's history <CloudWatch
  user guide: using alarms>
- [documented] a topic encrypted with `alias/aws/sns` gets no notifications from alarms <AWS knowledge center:
  CloudWatch alarm didn't send an SNS notification>
- [assumed] a topic in another region is refused; an alarm without a unit sees no data if
  its metric has several
- [not supported by the lab] composite alarms, metric math, percentiles, warm-up, wall clock windows, and
  actions other than SNS
"""

from __future__ import annotations

import json
import re
from collections import deque
from dataclasses import dataclass, field
from datetime import UTC, datetime

from ec2_lab.api import ACCOUNT, REGION
from ec2_lab.api.answers import Refused
from ec2_lab.api.monitoring import sns
from ec2_lab.api.monitoring.evaluation import (
    ALARM,
    COMPARISONS,
    INSUFFICIENT_DATA,
    OK,
    TREATMENTS,
    evaluation_range,
    next_state,
)
from ec2_lab.api.monitoring.metrics import DAY_S, HOUR_S, Json, Metrics, key_of

REGION_NAMES = {"eu-central-1": "EU (Frankfurt)", "eu-west-1": "EU (Ireland)"}
HISTORY_MAX, PAGE = 10_000, 50
_ACTIONS = {ALARM: "AlarmActions", OK: "OKActions", INSUFFICIENT_DATA: "InsufficientDataActions"}
_REQUIRED = ("MetricName", "Namespace", "Statistic", "Period", "EvaluationPeriods", "Threshold")
_UNSUPPORTED = {
    "Metrics",
    "ExtendedStatistic",
    "EvaluationCriteria",
    "WarmUpConfiguration",
    "ActionConfiguration",
}


@dataclass
class Alarms:
    """The alarms of one region, as DescribeAlarms returns them."""

    metrics: Metrics
    region: str = REGION
    by_name: dict[str, Json] = field(default_factory=dict)
    tags: dict[str, dict[str, str]] = field(default_factory=dict)  # by ARN
    history: deque[Json] = field(default_factory=lambda: deque(maxlen=HISTORY_MAX))
    evaluated_until: dict[str, int] = field(default_factory=dict)

    def put(self, asked: Json, now: float) -> Json:
        _check(asked, self.region)
        name = asked["AlarmName"]
        arn = f"arn:aws:cloudwatch:{self.region}:{ACCOUNT}:alarm:{name}"
        new = {
            "StateValue": INSUFFICIENT_DATA,
            "StateReason": "Unchecked: Initial alarm creation",
            "StateUpdatedTimestamp": now,
            "StateTransitionedTimestamp": now,
        }
        verb = "updated" if name in self.by_name else "created"
        self.by_name[name] = {
            "AlarmArn": arn,
            "AlarmConfigurationUpdatedTimestamp": now,
            "ActionsEnabled": True,
            **{key: [] for key in ("Dimensions", *_ACTIONS.values())},
            **{key: value for key, value in asked.items() if key != "Tags"},
            "Threshold": float(asked["Threshold"]),
            **{key: self.by_name.get(name, new)[key] for key in new},
        }
        self.tags.setdefault(arn, {tag["Key"]: tag["Value"] for tag in asked.get("Tags", [])})
        self._note(name, now, "ConfigurationUpdate", f'Alarm "{name}" {verb}', {})
        return {}

    def describe(self, asked: Json, _now: float) -> Json:
        if "AlarmNames" in asked and "AlarmNamePrefix" in asked:
            raise _invalid("AlarmNames and AlarmNamePrefix cannot be specified together")
        found = [
            alarm
            for name, alarm in sorted(self.by_name.items())
            if name in (asked.get("AlarmNames") or [name])
            and name.startswith(asked.get("AlarmNamePrefix", ""))
            and name >= asked.get("NextToken", "")
            and alarm["StateValue"] == asked.get("StateValue", alarm["StateValue"])
            and any(arn.startswith(asked.get("ActionPrefix", "")) for arn in ("", *_actions(alarm)))
            and "MetricAlarm" in asked.get("AlarmTypes", ["MetricAlarm"])
        ]
        most = asked.get("MaxRecords", PAGE)
        more = {"NextToken": found[most]["AlarmName"]} if found[most:] else {}
        return {"MetricAlarms": found[:most], "CompositeAlarms": [], **more}

    def for_metric(self, asked: Json, _now: float) -> Json:
        key = key_of(asked["Namespace"], asked)
        return {
            "MetricAlarms": [one for one in self.by_name.values() if key_of(one["Namespace"], one) == key]
        }

    def describe_history(self, asked: Json, _now: float) -> Json:
        found = [
            item
            for item in self.history
            if all(item[key] == asked[key] for key in asked.keys() & {"AlarmName", "HistoryItemType"})
            and asked.get("StartDate", 0) <= item["Timestamp"] <= asked.get("EndDate", item["Timestamp"])
        ]
        ordered = found if asked.get("ScanBy") == "TimestampAscending" else found[::-1]
        return {"AlarmHistoryItems": ordered[: asked.get("MaxRecords")]}

    def delete(self, asked: Json, now: float) -> Json:
        for name in self.by_name.keys() & asked["AlarmNames"]:
            del self.tags[self.by_name.pop(name)["AlarmArn"]]
            self.evaluated_until.pop(name, None)
            self._note(name, now, "ConfigurationUpdate", f'Alarm "{name}" deleted', {})
        return {}

    def enable_actions(self, asked: Json, _now: float, *, enabled: bool) -> Json:
        for name in self.by_name.keys() & asked["AlarmNames"]:
            self.by_name[name]["ActionsEnabled"] = enabled
        return {}

    def set_state(self, asked: Json, now: float) -> Json:
        if asked["AlarmName"] not in self.by_name:
            raise Refused("ResourceNotFound", f"Alarm {asked['AlarmName']} does not exist", 404)
        self._change(self.by_name[asked["AlarmName"]], asked["StateValue"], asked["StateReason"], now)
        return {}

    def tagging(self, asked: Json, _now: float) -> Json:
        """Answer TagResource, UntagResource and ListTagsForResource."""
        if (tags := self.tags.get(asked["ResourceARN"])) is None:
            raise Refused("ResourceNotFoundException", f"{asked['ResourceARN']} does not exist", 404)
        tags.update({tag["Key"]: tag["Value"] for tag in asked.get("Tags", [])})
        for key in asked.get("TagKeys", []):
            tags.pop(key, None)
        return {"Tags": [{"Key": key, "Value": value} for key, value in tags.items()]}

    def evaluate(self, now: float) -> None:
        """Evaluate the alarms that are due, and run the actions of those that change."""
        for name, alarm in self.by_name.items():
            starts = evaluation_range(alarm["Period"], alarm["EvaluationPeriods"], now)
            if self.evaluated_until.get(name) == starts.stop:
                continue
            self.evaluated_until[name] = starts.stop
            units = self.metrics.read(key_of(alarm["Namespace"], alarm), alarm.get("Unit"), starts)
            found = next(iter(units.values())) if len(units) == 1 else {}
            values = {at: summary.statistic(alarm["Statistic"]) for at, summary in found.items()}
            compare = COMPARISONS[alarm["ComparisonOperator"]][0]
            breaches = [compare(values[at], alarm["Threshold"]) if at in values else None for at in starts]
            periods, treatment = alarm["EvaluationPeriods"], alarm.get("TreatMissingData", "missing")
            if state := next_state(breaches, alarm.get("DatapointsToAlarm") or periods, periods, treatment):
                self._change(alarm, state, _reason(alarm, state, values), now)

    def _change(self, alarm: Json, state: str, reason: str, now: float) -> None:
        name, old = alarm["AlarmName"], alarm["StateValue"]
        if state == old:
            return
        data = {"oldState": {"stateValue": old}, "newState": {"stateValue": state, "stateReason": reason}}
        self._note(name, now, "StateUpdate", f"Alarm updated from {old} to {state}", data)
        alarm.update(
            StateValue=state, StateReason=reason, StateUpdatedTimestamp=now, StateTransitionedTimestamp=now
        )
        place = REGION_NAMES.get(self.region, self.region)
        subject = f'{state}: "{name if len(name) <= 55 else name[:52] + "..."}" in {place}'
        for topic in alarm[_ACTIONS[state]] if alarm["ActionsEnabled"] else ():
            error = sns.notify(topic, subject, json.dumps(_message(alarm, old, place), separators=(",", ":")))
            summary = f"{'Failed to execute' if error else 'Successfully executed'} action {topic}"
            result = {"actionState": "Failed" if error else "Succeeded", "error": error or None}
            self._note(name, now, "Action", summary, result)

    def _note(self, name: str, now: float, kind: str, summary: str, data: Json) -> None:
        item = {"AlarmName": name, "AlarmType": "MetricAlarm", "Timestamp": now, "HistoryItemType": kind}
        self.history.append(item | {"HistorySummary": summary, "HistoryData": json.dumps(data)})


def _invalid(text: str) -> Refused:
    return Refused("ValidationError", text)


def _actions(alarm: Json) -> list[str]:
    return [arn for key in _ACTIONS.values() for arn in alarm.get(key, [])]


def _check(asked: Json, region: str) -> None:
    if asked.keys() & _UNSUPPORTED or "WallClockWindow" in asked.get("EvaluationWindow", {}):
        raise NotImplementedError(f"alarms with {', '.join(sorted(_UNSUPPORTED))} or WallClockWindow")
    if missing := [key for key in _REQUIRED if key not in asked]:
        raise _invalid(f"{missing[0]} must not be null")
    period_s, periods = asked["Period"], asked["EvaluationPeriods"]
    if asked.get("ComparisonOperator") not in COMPARISONS:
        raise _invalid(f"ComparisonOperator must be one of {', '.join(COMPARISONS)}")
    if re.search(r"[\x00-\x1f\x7f]", asked["AlarmName"]):
        raise _invalid("AlarmName must not contain ASCII control characters")
    if period_s % 60 and period_s not in (10, 20, 30):
        raise _invalid("Period must be 10, 20, 30 or a multiple of 60")
    if period_s * periods > (most_s := DAY_S if period_s < HOUR_S else 7 * DAY_S):
        raise _invalid(f"EvaluationPeriods * Period must be <= {most_s}")
    if asked.get("DatapointsToAlarm", periods) > periods:
        raise _invalid("DatapointsToAlarm must be less than or equal to EvaluationPeriods")
    if asked.get("TreatMissingData", "missing") not in TREATMENTS:
        raise _invalid(f"TreatMissingData must be one of {', '.join(TREATMENTS)}")
    for arn in _actions(asked):
        _check_action(arn, region)


def _check_action(arn: str, region: str) -> None:
    parts = arn.split(":")
    if len(parts) < 6 or parts[0] != "arn":
        raise _invalid(f"Invalid arn syntax: {arn}")
    if parts[2] != "sns":
        raise NotImplementedError(f"the alarm action {arn}")
    if parts[3] != region:
        raise _invalid(f"Invalid region {parts[3]} specified. Only {region} is supported.")


def _reason(alarm: Json, state: str, values: dict[int, float]) -> str:
    periods = alarm["EvaluationPeriods"]
    if state == INSUFFICIENT_DATA:
        return f"Insufficient Data: {periods} datapoints were unknown."
    newest = sorted(values, reverse=True)[:periods]
    shown = ", ".join(f"{values[at]} ({datetime.fromtimestamp(at, UTC):%d/%m/%y %H:%M:%S})" for at in newest)
    relation = ("" if state == ALARM else "not ") + COMPARISONS[alarm["ComparisonOperator"]][1]
    parts = [f"{len(newest)} datapoints [{shown}] were {relation} the threshold ({alarm['Threshold']})"]
    if lacking := periods - len(newest):
        treatment = alarm.get("TreatMissingData", "missing")
        parts.append(f"{lacking} missing datapoints were treated as [{treatment}]")
    return f"Threshold Crossed: {' and '.join(parts if newest else parts[1:])}."


def _time(at: float) -> str:
    return datetime.fromtimestamp(at, UTC).isoformat(timespec="milliseconds").replace("+00:00", "+0000")


def _message(alarm: Json, old: str, place: str) -> Json:
    same = ("MetricName", "Namespace", "Period", "EvaluationPeriods", "DatapointsToAlarm", "Threshold")
    return {
        "AlarmName": alarm["AlarmName"],
        "AlarmDescription": alarm.get("AlarmDescription"),
        "AWSAccountId": ACCOUNT,
        "AlarmConfigurationUpdatedTimestamp": _time(alarm["AlarmConfigurationUpdatedTimestamp"]),
        "NewStateValue": alarm["StateValue"],
        "NewStateReason": alarm["StateReason"],
        "StateChangeTime": _time(alarm["StateUpdatedTimestamp"]),
        "Region": place,
        "AlarmArn": alarm["AlarmArn"],
        "OldStateValue": old,
        **{key: alarm[key] for key in _ACTIONS.values()},
        "Trigger": {
            **{key: alarm[key] for key in same if key in alarm},
            "StatisticType": "Statistic",
            "Statistic": alarm["Statistic"].replace("SampleCount", "Sample_Count").upper(),
            "Unit": alarm.get("Unit"),
            "Dimensions": [{"value": one["Value"], "name": one["Name"]} for one in alarm["Dimensions"]],
            "ComparisonOperator": alarm["ComparisonOperator"],
            "TreatMissingData": alarm.get("TreatMissingData", ""),
            "EvaluateLowSampleCountPercentile": "",
        },
    }
