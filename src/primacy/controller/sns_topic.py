"""Create or remove the cluster's own SNS topic (`primacy_sns_topic: create`), and add its subscriptions.

Subscriptions have no tags, so none is ever removed. The topic has no KMS key, because alarms cannot publish
with AWS's.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from functools import partial
from typing import Any

from primacy.controller import aws, diff, program
from primacy.controller.iam_roles import Change
from primacy.controller.ownership.guard import is_ours, refuse_foreign
from primacy_base.common.ownership import Owner, Resource, tag_list, tags_from
from primacy_base.inventory import events

REMEDY = "choose another primacy_cluster, or set primacy_sns_topic to that topic's ARN."


def name_of(cluster: str) -> str:
    return f"primacy-{cluster}"


class Topic:
    def __init__(self, client: aws.Client, owner: Owner) -> None:
        self._sns = client("sns")
        self._owner = owner
        _, self._partition, _, _, self._account, _ = client("sts").get_caller_identity()["Arn"].split(":", 5)
        self.arn = self._arn("sns", name_of(owner.cluster))

    def find(self) -> Resource | None:
        sns = self._sns
        found = aws.unless(
            partial(sns.list_tags_for_resource, ResourceArn=self.arn), "ResourceNotFound", "NotFound"
        )
        if found is None:
            return None
        name = name_of(self._owner.cluster)
        tags = tags_from(found.get("Tags"))
        return Resource(
            "SNS topic",
            name,
            tags,
            lambda t: sns.tag_resource(ResourceArn=self.arn, Tags=tag_list(t)),
            REMEDY,
        )

    def additions(self, endpoints: Sequence[str]) -> Iterator[Change]:
        """Raises Taken. CreateTopic would return a foreign topic of the same name."""
        refuse_foreign(self._owner, found := self.find())
        if found is None:
            name = name_of(self._owner.cluster)
            tags = tag_list(self._owner.tags())
            policy = {"Policy": json.dumps(self._policy())}
            diff.creation(f"SNS topic {name}")
            yield f"create {name}", partial(self._sns.create_topic, Name=name, Attributes=policy, Tags=tags)
        present = self.subscriptions() if found else {}
        for other in sorted(present.keys() - set(endpoints)):
            remedy = "add it to primacy_sns_subscriptions, or run `aws sns unsubscribe`."
            diff.drift(
                f"SNS topic {name_of(self._owner.cluster)}", "subscription", events.shown(other), remedy
            )
        for endpoint in dict.fromkeys(endpoints):
            if endpoint not in present:
                subscribe = partial(
                    self._sns.subscribe,
                    TopicArn=self.arn,
                    Protocol=events.protocol(endpoint),
                    Endpoint=endpoint,
                )
                diff.change(
                    f"SNS topic {name_of(self._owner.cluster)}", "subscription", None, events.shown(endpoint)
                )
                yield f"subscribe {events.shown(endpoint)}", subscribe

    def removals(self) -> Iterator[Change]:
        if is_ours(self.find(), self._owner):
            diff.deletion(f"SNS topic {name_of(self._owner.cluster)}")
            yield f"delete {self.arn}", partial(self._sns.delete_topic, TopicArn=self.arn)

    def subscriptions(self) -> dict[str, bool]:
        """Return whether each endpoint has confirmed its subscription. SNS lists cancelled ones too."""
        pages = self._sns.get_paginator("list_subscriptions_by_topic").paginate(TopicArn=self.arn)
        found = aws.unless(lambda: aws.items(pages, lambda page: page.get("Subscriptions")), "NotFound") or []
        listed = sorted(found, key=lambda one: one["SubscriptionArn"].startswith("arn:"))  # confirmed last
        return {
            one["Endpoint"]: one["SubscriptionArn"].startswith("arn:")
            for one in listed
            if one["SubscriptionArn"] != "Deleted"
        }

    def _policy(self) -> dict[str, Any]:
        """The nodes and Alertmanager publish through the policies of their roles."""
        alarms = self._arn("cloudwatch", f"alarm:primacy-{self._owner.cluster}-*")
        statement = {
            "Sid": "AlarmsOfTheCluster",
            "Effect": "Allow",
            "Principal": {"Service": "cloudwatch.amazonaws.com"},
            "Action": "sns:Publish",
            "Resource": self.arn,
            "Condition": {"ArnLike": {"aws:SourceArn": alarms}},
        }
        return {"Version": "2012-10-17", "Statement": [statement]}

    def _arn(self, service: str, resource: str) -> str:
        return f"arn:{self._partition}:{service}:{self._owner.region}:{self._account}:{resource}"


@aws.failing_as("TopicRefused", "compare your permissions with `primacy iam-policy`.")
def main(step: str, region: str, cluster: str, dry: bool, endpoints: Sequence[str] = ()) -> dict[str, Any]:
    topic = Topic(aws.clients(aws.session(region)), Owner.from_environment(cluster, region))
    wanted = [endpoint.strip() for endpoint in endpoints]
    changes = list(topic.removals() if step == "remove" else topic.additions(wanted))
    if not dry:
        for _, make in changes:
            aws.once_visible(make)

    confirmations = topic.subscriptions()
    all_endpoints = list(dict.fromkeys([*wanted, *confirmations]))
    return {
        "changed": [text for text, _ in changes],
        "arn": topic.arn,
        "confirmed": [events.shown(endpoint) for endpoint in confirmations if confirmations[endpoint]],
        "unconfirmed": [events.shown(one) for one in all_endpoints if not confirmations.get(one)],
    }


if __name__ == "__main__":
    program.run(main)
