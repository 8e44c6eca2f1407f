"""Validates the targets of events. The messages never show a URL, which is a secret."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from . import Refused

_TOPIC = re.compile(r"arn:aws[a-z-]*:sns:[a-z0-9-]+:\d{12}:[\w-]{1,256}", re.ASCII)
_URL = re.compile(r"https?://[^\s/@?#]+([/?]\S*)?", re.IGNORECASE)
_URLS = ("primacy_webhook_url", "primacy_slack_url")
_SUBSCRIBERS = {
    "email": r"[\w.+'=-]+@[\w-]+(\.[\w-]+)+",
    "https": r"https://[\w.-]+(:\d+)?([/?][^\s{}]*)?",
    "sqs": r"arn:aws[a-z-]*:sqs:[a-z0-9-]+:\d{12}:[\w-]{1,80}",
    "lambda": r"arn:aws[a-z-]*:lambda:[a-z0-9-]+:\d{12}:function:[\w:$-]+",
}


def protocol(endpoint: str) -> str:
    """Return SNS's protocol for a subscriber. Raises Refused."""
    for name, pattern in _SUBSCRIBERS.items():
        if re.fullmatch(pattern, endpoint, re.ASCII):
            return name
    raise Refused(
        "EventTargetRefused",
        f"primacy_sns_subscriptions cannot have '{shown(endpoint)}'.",
        "write an email address, an HTTPS URL without a user name, or the ARN of a standard SQS queue or a"
        " Lambda function.",
    )


def shown(endpoint: str) -> str:
    """Return a subscriber without the parts of a URL that may hold a token."""
    url = re.match(r"(\w+://)?(?:[^/?]*@)?([^/?]*)", endpoint)
    return f"{url[1] or ''}{url[2]}/..." if url and re.search("[/?]", endpoint) else endpoint


def check(values: Mapping[str, Any]) -> None:
    """Raise Refused for a target to which no event could be delivered."""
    given = {name: str(values.get(name) or "").strip() for name in ("primacy_sns_topic", *_URLS)}
    is_own = given["primacy_sns_topic"] == "create"
    if (topic := "" if is_own else given["primacy_sns_topic"]) and not _TOPIC.fullmatch(topic):
        raise Refused(
            "EventTargetRefused",
            f"primacy_sns_topic is '{topic}'.",
            "write create, or the ARN of a standard (not FIFO) topic, such as"
            " arn:aws:sns:eu-central-1:123456789012:db.",
        )
    for endpoint in values.get("primacy_sns_subscriptions") or ():
        protocol(str(endpoint).strip())
        if not is_own:
            what = "primacy_sns_subscriptions is set, but Primacy changes no topic other than its own."
            raise Refused("EventTargetRefused", what, "set primacy_sns_topic: create, or empty the list.")
    for name in _URLS:
        if given[name] and not _URL.fullmatch(given[name]):
            hint = "write https://HOST/PATH, without spaces, and with any token in the path or the query."
            raise Refused("EventTargetRefused", f"{name} is not a URL, or has a user name in it.", hint)
    by_endpoints, region = values.get("primacy_egress") == "endpoints", values.get("primacy_region")
    needs_own_region = by_endpoints or "cloudwatch" in str(values.get("primacy_monitoring")).lower()
    if topic and region and needs_own_region and topic.split(":")[3] != region:
        raise Refused(
            "EventTargetRefused",
            f"primacy_sns_topic is in {topic.split(':')[3]}, but CloudWatch alarms and interface endpoints"
            " reach only topics of their own region.",
            f"use a topic in {region}.",
        )
    if by_endpoints and (name := next(filter(given.get, _URLS), "")):
        raise Refused(
            "EventTargetRefused",
            f"{name} is set, but with primacy_egress: endpoints the nodes cannot reach it.",
            "remove it, or use nat-instances or nat-gateway.",
        )
