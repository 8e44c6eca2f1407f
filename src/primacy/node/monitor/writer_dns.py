"""Keeps the writer's DNS name, an A record in a private Route 53 zone, on the serving primary's address.

Route 53 cannot make a change conditional on the lease, so a deposed primary's last call may arrive after its
successor's. The serving primary therefore keeps checking: often at first, then seldom, because all clients
in an account share 5 requests per second.
"""

from __future__ import annotations

import functools
import math
import random
import time
from collections.abc import Callable
from typing import TYPE_CHECKING

from botocore.exceptions import BotoCoreError, ClientError

from failover_agent.adapters.aws import client as aws
from primacy.node.monitor.config import WriterDns
from primacy.node.monitor.context import Monitor
from primacy.node.monitor.pair import Json
from primacy_base.common.cluster_status import ClusterStatus

if TYPE_CHECKING:
    from mypy_boto3_route53 import Route53Client
    from mypy_boto3_route53.type_defs import ChangeTypeDef, ResourceRecordSetOutputTypeDef

CONTROL_PLANE_REGION = "us-east-1"  # Route 53 has no other
TTL_S = 5
TURN_S = 1.0  # asks only the local agent, unless a check is due
NEW_PRIMARY_S = 60.0
CHECK_AT_FIRST_S, CHECK_S = 2.0, 30.0
LONGEST_BACKOFF_S = 16.0
TIMEOUT_S = 5.0
LOSSES, LOSSES_WITHIN_S = 3, 300.0  # a deposed primary's late call explains fewer


class WriterRecord:
    """For one thread; any thread may read `problem`."""

    def __init__(
        self,
        route53: Callable[[], Route53Client],
        settings: WriterDns,
        address: str,
        serves: Callable[[], bool],
        may_replace: Callable[[set[str]], bool],
        log: Callable[..., None],
    ) -> None:
        self._route53, self._zone, self._serves, self._log = route53, settings.zone_id, serves, log
        self._name, self._address = f"{settings.name.lower().rstrip('.')}.", address
        self._wanted: ResourceRecordSetOutputTypeDef = {
            "Name": self._name,
            "Type": "A",
            "TTL": TTL_S,
            "ResourceRecords": [{"Value": address}],
        }
        self._may_replace = may_replace
        self._serving_since, self._due, self._backoff_s = math.inf, -math.inf, 1.0
        self._failure = ""  # why the last check on a serving primary failed
        self._had_it, self._taken_by = False, ""
        self._losses: list[float] = []  # when the record was found to have left this primary

    @property
    def problem(self) -> str:
        """The reason to doubt that the name points to this serving primary; empty if there is none."""
        if self._failure or len(self._losses) < LOSSES:
            return self._failure
        return (
            f"{self._name} keeps being changed, last to {self._taken_by}. Another cluster may have the same"
            " primacy_writer_dns"
        )

    def turn(self, now: float) -> None:
        if not self._serves():
            self._serving_since, self._due, self._backoff_s = math.inf, -math.inf, 1.0
            self._failure, self._had_it, self._losses = "", False, []
            return
        self._serving_since = min(self._serving_since, now)
        if now < self._due:
            return
        self._losses = [at for at in self._losses if now - at < LOSSES_WITHIN_S]
        before = self.problem
        self._failure = self._converge(now)
        if self.problem not in ("", before):
            self._log("writer-dns-failed", why=self.problem)
        if self._failure:  # Throttling and PriorRequestNotComplete ask for this; nothing else suffers from it
            self._due = now + random.uniform(self._backoff_s / 2, self._backoff_s)  # noqa: S311  # jitter
            self._backoff_s = min(2 * self._backoff_s, LONGEST_BACKOFF_S)
        else:
            is_new = now - self._serving_since < NEW_PRIMARY_S
            self._due, self._backoff_s = now + (CHECK_AT_FIRST_S if is_new else CHECK_S), 1.0

    def _converge(self, now: float) -> str:
        """Check the record, change it if it differs, and verify it. Returns the problem, if any."""
        try:
            found = self._read()
            addresses = {value["Value"] for value in found.get("ResourceRecords", ())} if found else set()
            had_it, self._had_it = self._had_it, self._address in addresses
            if had_it and not self._had_it:
                self._losses, self._taken_by = [*self._losses, now], ", ".join(sorted(addresses)) or "nothing"
            if found == self._wanted or not (self._may_replace(addresses) and self._serves()):
                return ""
            change: ChangeTypeDef = {"Action": "UPSERT", "ResourceRecordSet": self._wanted}
            self._route53().change_resource_record_sets(
                HostedZoneId=self._zone, ChangeBatch={"Changes": [change]}
            )
            self._had_it = True
            self._log("writer-dns-changed", name=self._name, address=self._address)
            return "" if self._read() == self._wanted else f"{self._name} differs again after its change"
        except (BotoCoreError, ClientError) as error:
            return aws.why(error, about=f"{self._name} in zone {self._zone}")

    def _read(self) -> ResourceRecordSetOutputTypeDef | None:
        """Return the record; None if there is none, and Route 53 lists whichever would follow it."""
        found = self._route53().list_resource_record_sets(
            HostedZoneId=self._zone, StartRecordName=self._name, StartRecordType="A", MaxItems="1"
        )
        return next(
            (r for r in found["ResourceRecordSets"] if (r["Name"], r["Type"]) == (self._name, "A")), None
        )


def may_replace(status: ClusterStatus | None, members: set[str], addresses: set[str]) -> bool:
    """True if this cluster may take the name from `addresses`. After a detach, the last term decides."""
    partner: Json = (status.get("partner") or {"state": "writer"}) if status else {"state": "unknown"}
    is_writer = partner["state"] in ("writer", "unattached") or partner.get("wrote_last") is True
    return is_writer or bool(addresses & members)


def start(monitor: Monitor) -> None:
    config = monitor.config
    if config.writer_dns is None or config.node in config.replicas:
        return
    url = config.writer_dns.endpoint_url
    address = config.address_of(config.node)
    members = {member.address for member in config.members}
    record = WriterRecord(
        functools.cache(lambda: monitor.aws_client("route53", url, TIMEOUT_S, CONTROL_PLANE_REGION)),
        config.writer_dns,
        address,
        monitor.serves_writers,
        lambda addresses: may_replace(monitor.status(), members, addresses),
        monitor.journal.event,
    )
    monitor.route("/writer-dns", lambda _: {"problem": record.problem})
    monitor.every("writer's DNS name", TURN_S, lambda: record.turn(time.monotonic()))
