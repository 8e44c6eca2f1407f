"""An SQS queue that stands for whoever is on call."""

from __future__ import annotations

import json
from typing import Any

from rehearsal.aws import client
from rehearsal.lab import Lab
from rehearsal.waiting import wait_for

SOON_S = 300.0


class Pager:
    def __init__(self, lab: Lab) -> None:
        self._sqs, self._pages = client(lab, "sqs"), list[dict[str, Any]]()
        self._queue = {"QueueUrl": self._sqs.create_queue(QueueName="pager")["QueueUrl"]}
        found = self._sqs.get_queue_attributes(**self._queue, AttributeNames=["QueueArn"])
        self.arn = found["Attributes"]["QueueArn"]

    def pages(self) -> list[dict[str, Any]]:
        """Return all that have arrived so far."""
        while found := self._sqs.receive_message(**self._queue, MaxNumberOfMessages=10).get("Messages"):
            for one in found:
                self._pages.append(json.loads(json.loads(one["Body"])["Message"]))
                self._sqs.delete_message(**self._queue, ReceiptHandle=one["ReceiptHandle"])
        return self._pages

    def wait_for(self, **fields: object) -> dict[str, Any]:
        def arrived() -> dict[str, Any] | None:
            return next((page for page in self.pages() if fields.items() <= page.items()), None)

        return wait_for(f"a page with {fields}", arrived, SOON_S, every_s=2)
