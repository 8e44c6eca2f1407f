"""The observer's part: advances the drill, measures it, and stores the report."""

from __future__ import annotations

import contextlib
import secrets
import time
from collections.abc import Callable, Mapping
from dataclasses import asdict, replace
from typing import Any

import psycopg

from failover_agent.errors import DrillFailed
from primacy.node.drill.items import LOCK_S, Drill, Part
from primacy.node.drill.node import Node
from primacy.node.drill.plan import unhealthy
from primacy.node.drill.region import LEG_S
from primacy.node.drill.report import Report, broken_promises, longest_gap_s, pauses_s
from primacy.node.drill.writer import LOGIN, Writer
from primacy_base.common.progress import Sign, poll
from primacy_base.common.scram import scram_verifier

JOIN_S = 150.0  # a scheduled drill's nodes join at their timer's next run
STEP_S = 30.0
FAULT_S = 45.0  # for the victim to begin
SWITCHOVER_S = 150.0
RECOVERY_S = 1800.0  # includes a rewind, or the wait before a NAT instance is used again
POLL_S = 0.5


class Observer:
    def __init__(self, node: Node, drill: Drill) -> None:
        self._node, self._drill, self._plan = node, drill, drill.plan
        self._password = secrets.token_urlsafe(32)
        self._writer = Writer(node.config, self._password, self._is_routed_here)
        self._parts: Mapping[str, Part] = {}
        self._stored = drill
        plan = drill.plan
        self._report = Report(drill.id, plan.kind, node.config.cluster, drill.by, drill.began_at)
        self._report.mode, self._report.old_primary = plan.mode, plan.primary
        self._report.victim, self._report.observer = plan.victim, node.name

    def run(self) -> None:
        report = self._report
        try:
            self._prepare()
            self._measure()
            report.reasons += broken_promises(self._plan, report)
            report.result = "failed" if report.reasons else "passed"
        except DrillFailed as error:
            report.reasons.append(error.args[0])
        finally:
            self._writer.stop()
        self._remove_login()
        print(asdict(report), flush=True)  # the journal has it, even if DynamoDB is unavailable
        self._wait(self._store_report, LOCK_S, watch=False)

    def _prepare(self) -> None:
        members = [member.name for member in self._node.config.counting]
        self._wait(lambda: ", ".join(f"{m} did not join" for m in members if m not in self._parts), JOIN_S)
        verifier = scram_verifier(self._password)
        self._advance("doctor passes on every node", step="preparing", verifier=verifier)
        self._wait(lambda: self._unless(self._plan.primary, "prepared", "did not create the login"), STEP_S)
        if self._plan.kind == "region":
            self._wait(self._partner_login_problem, STEP_S)
        self._writer.start()
        hint = "primacy_client_cidrs must include the nodes"
        self._wait(lambda: self._no_write_since(0.0) and f"{self._no_write_since(0.0)} ({hint})", STEP_S)
        way = "to the primary of either cluster" if self._writer.addresses else "through the writer endpoint"
        line = f"{self._node.name} is writing {way}"
        self._advance(line, step="writing", fault_by=time.time() + FAULT_S)

    def _measure(self) -> None:
        plan, report, writing_at = self._plan, self._report, time.monotonic()
        self._wait(lambda: self._unless(plan.victim, "fault done", "never began the fault"), FAULT_S + STEP_S)
        report.result = "failed"
        fault_at = time.monotonic() - max(0.0, time.time() - self._parts[plan.victim].at)
        self._advance(plan.notices[0])
        try:
            limit_s = plan.hold_s + (4 * LEG_S if plan.kind == "region" else SWITCHOVER_S)
            # Another fault ends by itself, and asking a cut-off agent would delay the measurement.
            signs = [self._node.progress_sign()] if plan.kind in ("switchover", "region") else []
            self._wait(lambda: self._fault_lasts(fault_at), limit_s, *signs)
            self._advance("waiting for the cluster to be healthy")
            self._wait(
                lambda: self._not_recovered() or self._node.doctor(), RECOVERY_S, self._node.progress_sign()
            )
            report.healthy_after_s = round(time.monotonic() - fault_at, 1)
            self._wait(self._count_lost_rows, STEP_S)
        finally:
            times = [at for _, at in self._writer.acknowledged.copy()]
            report.outage_s = longest_gap_s(times, writing_at, time.monotonic())
            report.acknowledged_rows = len(times)
            report.pauses_s = pauses_s(times, self._writer.moves) if plan.kind == "region" else None
        self._add_history()

    def _fault_lasts(self, fault_at: float) -> str:
        plan, lasted_s = self._plan, time.monotonic() - fault_at
        if plan.kind == "region":
            self._follow_holders()
        if plan.kind in ("switchover", "region"):
            return self._unless(plan.victim, "done", "did not finish the switchover")
        if plan.kind == "nat" and self._report.rerouted_after_s is None and (status := self._node.status()):
            zones = status["way_out"]["zones"]
            if zones and all(z["leads_to"] != plan.victim and z["open"] is not False for z in zones):
                self._report.rerouted_after_s = round(lasted_s, 1)
        return "the fault has not expired" if lasted_s < plan.hold_s else ""

    def _follow_holders(self) -> None:
        """Point the writer at the holders of both leases: only these can become the primary."""
        config, status = self._node.config, self._node.status()
        assert config.partner is not None, "the plan requires one"
        addresses = {member.name: member.address for member in config.members}
        addresses |= {f"{config.partner.cluster}.{one.name}": one.address for one in config.partner.members}
        partner = status.get("partner") if status else None
        holders = (status["holder"], partner["holder"]) if status and partner else ("",)
        if all(holder in addresses for holder in holders):
            self._writer.addresses = [addresses[holder] for holder in holders]

    def _partner_login_problem(self) -> str:
        self._follow_holders()
        addresses = self._writer.addresses
        why = self._writer.why_no_login(addresses[1]) if addresses else "it is not the standby leader"
        hint = "the partner's primacy_client_cidrs must include this cluster's nodes"
        return why and f"{self._node.name} cannot log in to {self._plan.successor}: {why} ({hint})"

    def _not_recovered(self) -> str:
        if (status := self._node.status()) is None:
            return f"the agent of {self._node.name} does not answer"
        self._report.new_primary = status["holder"] or None
        if self._plan.kind == "region":
            self._follow_holders()
            partner = status.get("partner")
            if not partner or not partner["streaming"]:
                return "the partner is not streaming"
        return "; ".join(unhealthy(status)) or self._no_write_since(time.monotonic() - 1)

    def _no_write_since(self, moment: float) -> str:
        why = " ".join(self._writer.last_error.split())
        return "" if self._writer.wrote_since(moment) else f"{self._node.name} cannot write: {why}"

    def _count_lost_rows(self) -> str:
        try:
            self._report.lost_rows = self._writer.missing()
        except (psycopg.Error, OSError) as error:
            return f"cannot count the rows: {error}"
        return ""

    def _add_history(self) -> None:
        report = self._report
        if self._plan.kind == "region":
            return
        changes = self._node.ctl("history").get("changes", ())
        since = sorted((c for c in changes if c["epoch"] > self._plan.epoch), key=lambda c: c["epoch"])
        report.phases = [phase for change in since for phase in change["phases"]]
        if len(since) > 1:
            report.remarks.append(f"the primary changed {len(since)} times: see `primacy history`")
        if report.new_primary == report.observer:
            report.remarks.append(
                "the observer was promoted, so it wrote locally once the routes had changed"
            )

    def _remove_login(self) -> None:
        if not self._drill.verifier:
            return
        self._advance("removing the login and the table", step="removing")
        try:
            self._wait(
                lambda: "" if any(part.state == "removed" for part in self._parts.values()) else "no primary",
                STEP_S,
                watch=False,
            )
        except DrillFailed:
            self._report.remarks.append(f"the role and schema {LOGIN} may remain; the next drill drops them")

    def _store_report(self) -> str:
        try:
            self._node.items.save_report(self._report)
            self._node.items.update(replace(self._drill, step="ended", verifier=""))
        except DrillFailed as error:
            return str(error.args[0])
        return ""

    def _unless(self, host: str, states: str, complaint: str) -> str:
        part = self._parts.get(host)
        return "" if part and part.state in states.split() else f"{host} {complaint}"

    def _is_routed_here(self) -> bool:
        status = self._node.status() or {"endpoints": ()}
        return any(e["name"] == "writer" and e["target"] == self._node.name for e in status["endpoints"])

    def _advance(self, line: str, **changes: Any) -> None:
        """Change the drill's state. The next wait writes it."""
        self._drill = replace(self._drill, log=[*self._drill.log, line], **changes)

    def _wait(self, wrong: Callable[[], str], timeout_s: float, *signs: Sign, watch: bool = True) -> None:
        """Renew the lock until nothing is wrong. Raises DrillFailed; with `watch`, also if a host fails.

        The time starts again whenever one of `signs` changes.
        """
        for _ in poll(*signs, stalled_s=timeout_s, every_s=POLL_S):
            with contextlib.suppress(DrillFailed):  # the fault may affect DynamoDB; the lock lasts a while
                if self._drill != self._stored or self._drill.until - time.time() < LOCK_S - STEP_S:
                    self._drill = replace(self._drill, until=time.time() + LOCK_S)
                    self._node.items.update(self._drill)
                    self._stored = self._drill
                self._parts = self._node.items.read()[1]
            if watch and (reasons := [part.why for part in self._parts.values() if part.why]):
                if any(part.state == "failed" for part in self._parts.values()):
                    self._report.result = "failed"
                raise DrillFailed("; ".join(reasons), hint=DrillFailed.remedy)
            if not (why := wrong()):
                return
        raise DrillFailed(f"after {timeout_s:g} s: {why}", hint=DrillFailed.remedy)
