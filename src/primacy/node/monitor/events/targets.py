"""The targets of events, and each one's message format."""

from __future__ import annotations

import functools
import hashlib
import html
import json
from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import urllib3
from botocore.exceptions import BotoCoreError, ClientError

from failover_agent.adapters.aws import client as aws
from failover_agent.config import Part
from primacy.node.monitor.history import lost_commits
from primacy.node.monitor.pair import Json
from primacy_base.common.errors import Failure

if TYPE_CHECKING:
    from mypy_boto3_sns import SNSClient

TIMEOUT_S = 10.0
MOST_SUBJECT = 99  # SNS takes fewer than 100 characters, without line breaks or control characters
MOST_TEXT = 3000
MOST_MESSAGE_BYTES = 256 * 1024  # SNS's limit
MOST_FIELD = 500  # characters, in an event over that limit; escaped twice, one takes up to 14 bytes
BAD_CONTENT = (400, 413, 422)  # HTTP statuses


class Events(Part):
    """The addresses of the targets. An empty one is switched off."""

    sns_topic: str = ""
    sns_endpoint_url: str = ""
    webhook_url: str = ""
    slack_url: str = ""


class Rejected(Failure):
    """The target refused this event's content, and may accept other events."""


@dataclass(frozen=True, slots=True)
class Target:
    name: str
    id: str  # changes with the address, so that a new one starts with its own test event
    send: Callable[[Json], None]


def configured(
    events: Events, credentials: Callable[[], aws.CredentialsAhead] = aws.CredentialsAhead
) -> list[Target]:
    sns = functools.cache(lambda: _sns(events, credentials()))
    senders: dict[str, tuple[str, Callable[[Json], None]]] = {
        "sns": (events.sns_topic, lambda event: _publish(sns(), events.sns_topic, event)),
        "webhook": (events.webhook_url, lambda event: _post(events.webhook_url, _with_text(event))),
        "slack": (events.slack_url, lambda event: _post(events.slack_url, _for_slack(event))),
    }
    return [
        Target(name, f"{name}-{hashlib.sha256(address.encode()).hexdigest()[:12]}", send)
        for name, (address, send) in senders.items()
        if address
    ]


def text(event: Json) -> str:
    """Return the event for people: a title, then details."""
    cluster, state = event["cluster"], event["state"]
    if state == "test":
        return f"[{cluster}] TEST: {event['summary']}"
    if state.startswith("maintenance-"):
        return f"[{cluster}] {state.replace('-', ' ')}\n{event['summary']}"
    if state == "writer-changed":
        return f"[{cluster}] the writer has changed: {event['writer']} writes in term {event['term']}"
    if state == "commits-lost":
        which = "commits that no standby had" if event["lost"].get("only_unprotected") else "commits"
        title = f"[{cluster}] {which} were lost in the {event['kind'].replace('-', ' ')}"
        lines = [title, event["lost"]["text"]]
        lines += [f"{label.capitalize()}: {detail}" for label, detail in lost_commits.details(event["lost"])]
        return "\n".join([*lines, f"Use the inventory of {cluster}. See {lost_commits.RUNBOOK}"])[:MOST_TEXT]
    if role := {"primary-changed": "primary", "leader-changed": "standby leader"}.get(state):
        lines = [f"[{cluster}] {event['kind']}: {event['new']} is the {role}", event["cause"]]
        lines += [f"Ordered by {event['by']}: {event['reason'] or 'no reason given'}"] if event["by"] else []
        if (took_s := event.get("without_primary_s")) is not None:
            lines.append(f"Without a primary: {took_s:.1f} s")
        return "\n".join([*lines, f"Lost: {event['lost']['text']}"])[:MOST_TEXT]
    where = f" ({event['node']})" if event["node"] else ""
    if state == "resolved":
        return f"[{cluster}] RESOLVED: {event['summary']}{where}"
    title = f"[{cluster}] {event['severity'].upper()}: {event['summary']}{where}"
    return "\n".join([title, event["detail"], event["action"], event["runbook"]])[:MOST_TEXT]


def _with_text(event: Json) -> Json:
    return {**event, "text": text(event)}


def _for_slack(event: Json) -> Json:
    """Escape the three characters with which a name could mention a channel or make a link."""
    return {"text": html.escape(text(event), quote=False), "mrkdwn": False}


def _post(url: str, body: Json) -> None:
    """Raises Failure, whose message never contains the URL, which is a secret."""
    try:
        with urllib3.PoolManager(retries=False, timeout=TIMEOUT_S) as pool:
            response = pool.request(
                "POST",
                url,
                body=json.dumps(body),
                headers={"Content-Type": "application/json"},
                preload_content=False,
            )
            response.close()
    except urllib3.exceptions.HTTPError as error:
        raise Failure("NotDelivered", type(error).__name__, "Check the URL and this node's egress.") from None
    if response.status in BAD_CONTENT:
        hint = "Check that the receiver accepts this JSON."
        raise Rejected("Rejected", f"HTTP status {response.status}", hint)
    if not 200 <= response.status < 300:
        raise Failure("NotDelivered", f"HTTP status {response.status}", "Check the URL.")


def _sns(events: Events, credentials: aws.CredentialsAhead) -> SNSClient:
    return aws.client(
        "sns",
        region=events.sns_topic.split(":")[3],
        endpoint_url=events.sns_endpoint_url,
        timeout_s=TIMEOUT_S,
        credentials=credentials,
    )


def _publish(sns: SNSClient, topic: str, event: Json) -> None:
    """Publish text to subscribers by email and SMS, and JSON to all others."""
    summary = text(event)[:MOST_TEXT]
    subject = "".join(c if " " <= c <= "~" else "?" for c in summary.splitlines()[0])[:MOST_SUBJECT]
    for fields in (event, _shortened(event)):
        message = json.dumps(
            {"default": json.dumps({**fields, "text": summary}), "email": summary, "sms": subject}
        )
        if len(message) <= MOST_MESSAGE_BYTES:  # it is ASCII
            break
    try:
        sns.publish(TopicArn=topic, Subject=subject, Message=message, MessageStructure="json")
    except (ClientError, BotoCoreError) as error:
        if isinstance(error, ClientError) and aws.code_of(error) == "InvalidParameter":
            raise Rejected("Rejected", str(error)) from error
        raise Failure("NotDelivered", str(error)) from error


def _shortened(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: _shortened(member) for key, member in value.items()}
    return value[:MOST_FIELD] + "…" if isinstance(value, str) and len(value) > MOST_FIELD else value
