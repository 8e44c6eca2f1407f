"""The work of `primacy_auto_replace`: replace one lost host, or move those that have scheduled events.

An attempt is recorded before it begins, so one that kills the controller counts towards the limit too.
"""

from __future__ import annotations

import json
import time
from collections.abc import Sequence
from dataclasses import replace
from functools import cached_property

from primacy.cli.cluster import inventory_files, operations, safeguards
from primacy.cli.cluster.connection import Cluster, Host
from primacy.cli.commands.maintain import due, losses
from primacy.cli.commands.maintain.losses import Checks, Loss
from primacy.cli.commands.maintain.run import CHECK, STALE, UPDATE_IT, Run
from primacy.cli.console.errors import Failure, reported
from primacy.cli.console.text import note, say, utc
from primacy.cli.hosts import switchover
from primacy.cli.hosts.replacement import plan, refusals
from primacy.cli.hosts.replacement import run as replace_run
from primacy.cli.hosts.restart import Restarter
from primacy.cli.hosts.survey import VARIABLES as SURVEY_VARIABLES
from primacy.cli.hosts.survey import Settings, Survey, take_survey
from primacy.cli.playbook import run_ansible
from primacy.controller import applied, aws, instance_store, read_cluster, replacement
from primacy.node.maintenance import InstanceEvent
from primacy_base.common.switchover_loss import SwitchoverLoss
from primacy_base.common.window import DAY_S
from primacy_base.inventory import defaults

ATTEMPTS_PER_DAY = 3
URGENT_S = DAY_S  # this long before its event, a host is moved outside the window
KEPT_UNAPPLIED = 20
AFTER_MIN = "primacy_auto_replace_after_min"
VARIABLES = (*SURVEY_VARIABLES, "primacy_endpoints", "ansible_inventory_sources")
MUST_STAY = ("StrictAlone", "OnlyCopy", refusals.REFUSED, *switchover.REFUSALS)
AGAIN = "The next run tries again."


class Repairs:
    """Every method raises Failure."""

    def __init__(self, cluster: Cluster, extra: Sequence[str], run: Run, *, is_in_window: bool) -> None:
        self._cluster = cluster
        self._extra = extra
        self._run = run
        self._is_in_window = is_in_window
        self._restarter = Restarter(cluster)

    def show(self) -> None:
        """Print what a run would do. Changes nothing."""
        self._run.read_record()
        with reported(), aws.failing_as("AwsCallFailed", CHECK):
            for host in self._restarter.interrupted():
                say(f"Due: start {host.name}: its restart was interrupted")
            if self._cluster.is_stopped:
                return
            survey = self._survey()
            checks = _checks(survey)
            for loss in self._due_losses(survey, checks):
                say(f"Due: replace {loss.host}: {loss.why}")
            for event in self._due_events(survey, checks):
                say(f"Due: move {_described(event)}")
                self._show_losses(event)
            self._note_unapplied()

    def _show_losses(self, event: InstanceEvent) -> None:
        try:
            loss = self._restarter.foresee([self._cluster.host(event.host)], self._consent([event]))
        except Failure as failure:
            note(f"cannot tell what the switchover would lose: {failure.message}")
            return

        try:
            self._require_consent(loss, [event])
        except Failure as refusal:
            say(f"Would refuse: {refusal.message}.")
            return
        for line in loss.lines():
            say(line)

    def perform(self) -> None:
        with (
            self._run.turn(repeats_after_s=DAY_S) as is_ours,
            reported(),
            aws.failing_as("AwsCallFailed", CHECK),
        ):
            stop = self._restarter.power.recorded()
            if not is_ours or (stop and not stop.is_resumed):
                return
            self._finish_restarts()
            if self._cluster.is_stopped:
                return

            survey = self._survey()
            replacement.terminate_replaced(survey.ec2, self._cluster.name)
            checks = _checks(survey)
            lost = self._due_losses(survey, checks)
            events = self._due_events(survey, checks)
            self._record_unapplied()
            self._run.save()
            if lost:
                self._replace_one(survey, lost, plan.Request(""))
            else:
                self._note_unapplied()
                self._move_all(survey, events)

    @cached_property
    def _settings(self) -> Settings:
        return Settings(
            inventory_files.variables(self._cluster.inventory, VARIABLES, self._extra), self._extra
        )

    def _survey(self) -> Survey:
        survey = take_survey(self._cluster, self._settings)
        if not survey.primary or survey.informant != survey.primary:
            raise Failure("PrimaryMissing", "no primary answers, so no host is replaced", due.SEE_STATUS)
        return survey

    def _unapplied(self) -> str:
        """Return why site.yml may change more than one host, or an empty string."""
        cluster = self._cluster
        dynamodb = aws.client("dynamodb", cluster.region)
        sources = self._settings.get("ansible_inventory_sources")
        pending = applied.pending(
            dynamodb, cluster.store_table, cluster.name, sources, run_ansible.collection()
        )
        return f"the last complete site.yml had another {' and '.join(pending)}" if pending else ""

    @cached_property
    def _digests(self) -> tuple[str, str]:
        """Those of this run's inventory, and of the one that was applied last."""
        cluster = self._cluster
        own = applied.inventory_digest(self._settings.get("ansible_inventory_sources"))
        dynamodb = aws.client("dynamodb", cluster.region)
        return own, applied.last_inventory(dynamodb, cluster.store_table, cluster.name)

    def _record_unapplied(self) -> None:
        """Only the order of events tells an outdated inventory that was never applied from a new one."""
        own, last = self._digests
        record = self._run.record
        if own != last and own not in record.unapplied:
            latest = [*record.unapplied.items(), (own, last)][-KEPT_UNAPPLIED:]
            self._run.record = replace(record, unapplied=dict(latest))

    def _has_stale_inventory(self) -> bool:
        """True if another inventory was applied after this one was, or after a run first had this one."""
        own, last = self._digests
        is_overtaken = own != last and self._run.record.unapplied.get(own, last) != last
        return is_overtaken or self._run.has_stale_inventory()

    def _note_unapplied(self) -> None:
        if self._has_stale_inventory():
            note(f"{STALE}; until this job has the current one, no lost host is replaced")
        elif why := self._unapplied():
            note(f"{why}; until `primacy apply`, a lost host is replaced only in the window")

    def _due_losses(self, survey: Survey, checks: Checks) -> list[Loss]:
        """Update the record, print the losses that must wait, and return the others."""
        record = self._run.record
        now = time.time()
        kept_for = replacement.kept_volumes(survey.ec2, self._cluster.name)
        lost = list(losses.find(survey, checks, record, kept_for))
        since = {
            one.dead_instance: record.dead_since.get(one.dead_instance, now)
            for one in lost
            if one.dead_instance
        }
        postponed = tuple(one.host for one in lost if one.host in record.postponed)
        self._run.record = replace(record, dead_since=since, postponed=postponed)

        wait_s = 60 * float(defaults.setting({AFTER_MIN: self._cluster.setting(AFTER_MIN)}, AFTER_MIN))
        ready = []
        for loss in lost:
            if loss.exemption:
                say(f"{loss.host} is lost, but is not replaced automatically: {loss.exemption}.")
            elif loss.dead_instance and now < (due_at := since[loss.dead_instance] + wait_s):
                say(f"{loss.host}: {loss.why}. Unless it returns, a run after {utc(due_at)} replaces it.")
            else:
                ready.append(loss)

        for loss in lost:
            if ready and loss.exemption and loss.host not in survey.instances:
                names = ", ".join(one.host for one in ready)
                message = (
                    f"{names} not replaced: `primacy apply` would launch {loss.host} too, but"
                    f" {loss.exemption}"
                )
                option = " --keep-volume" if loss.host in kept_for else ""
                raise Failure("MaintenanceRefused", message, f"Run `primacy replace {loss.host}{option}`.")
        return sorted(ready, key=lambda loss: loss.host != record.replacing)

    def _due_events(self, survey: Survey, checks: Checks) -> list[InstanceEvent]:
        """Update the record, print the events that must wait, and return the others."""
        listed = losses.scheduled(checks)
        moved_for = tuple(event.id for event in listed if event.id in self._run.record.moved_for)
        events = [event for event in listed if event.id not in moved_for]
        unmonitored = tuple(event for event in events if event.host not in survey.members)
        self._run.record = replace(self._run.record, scheduled=unmonitored, moved_for=moved_for)

        ready = []
        for event in events:
            is_ours = read_cluster.prefix_of(survey.instances[event.host], self._cluster.name)
            if not is_ours or event.host not in survey.answering or self._cluster.host(event.host).is_replica:
                say(f"Not moved automatically: {_described(event)}.")
            elif self._is_in_window or _is_urgent(event):
                ready.append(event)
            else:
                say(f"To be moved in a window, or else a day ahead: {_described(event)}.")
        return ready

    def _replace_one(self, survey: Survey, lost: Sequence[Loss], request: plan.Request) -> None:
        """Replace the first host that can be, with the options of `request`."""
        names = ", ".join(loss.host for loss in lost)
        by_hand = f"`primacy replace {lost[0].host}` does not wait."
        if obstacles := due.obstacles(self._cluster, may_be_unhealthy=True):
            raise Failure(
                "MaintenanceRefused", f"{names} not replaced: {', '.join(obstacles)}", f"{AGAIN} {by_hand}"
            )
        if self._has_stale_inventory():
            raise Failure("InventoryStale", f"{names} not replaced: {STALE}", UPDATE_IT)
        if not self._is_in_window and (why := self._unapplied()):
            hint = f"`primacy plan` shows what else would change. {by_hand}"
            raise Failure("MaintenanceRefused", f"{names} not replaced outside the window: {why}", hint)
        recent = [at for at in self._run.record.attempts_at if time.time() - at < DAY_S]
        if len(recent) >= ATTEMPTS_PER_DAY:
            message = (
                f"{names} not replaced before {utc(recent[0] + DAY_S)}: {len(recent)} attempts in one day"
            )
            raise Failure("ReplacementLimitReached", message, f"Find out why hosts keep failing. {by_hand}")

        loss, planned = _first_possible(survey, lost, request)
        missing = tuple(one.host for one in lost if one != loss and one.host not in survey.instances)
        postponed = losses.postponed(survey, loss.host, lost)
        needed = "".join(f"; that needs a new {one} too" for one in missing if one not in postponed)
        self._run.record = replace(
            self._run.record, replacing=loss.host, postponed=missing, attempts_at=(*recent, time.time())
        )
        self._run.report("started", f"replacing {loss.host}: {loss.why}{needed}")
        replace_run.replace(self._cluster, _postponing(planned, postponed))
        self._run.record = replace(self._run.record, replacing="")
        kept = "".join(f"; its old data volume {one} is kept" for one in planned.outdated_volumes)
        self._run.report("finished", f"replaced {loss.host}{kept}")

    def _move_all(self, survey: Survey, events: Sequence[InstanceEvent]) -> None:
        """Move the hosts one at a time. One that must stay holds up no other."""
        refused = []
        for host in dict.fromkeys(event.host for event in events):
            move = (
                self._move_by_replacing if instance_store.holds_data(survey.instances[host]) else self._move
            )
            try:
                move([event for event in events if event.host == host])
            except Failure as failure:
                if failure.name not in MUST_STAY:
                    raise
                refused.append(Failure(failure.name, f"{host} not moved: {failure.message}", failure.hint))
        if refused:
            raise refused[0]

    def _move_by_replacing(self, events: Sequence[InstanceEvent]) -> None:
        """Move a node on instance store, which a stop would erase."""
        event = events[0]
        loss = self._restarter.foresee([self._cluster.host(event.host)], self._consent(events))
        self._require_consent(loss, events)

        why = " ".join([f"EC2 has scheduled {event.code} for {utc(event.not_before)}.", *loss.lines()])
        request = plan.Request("", consent=self._consent(events))
        self._replace_one(self._survey(), [Loss(event.host, why.removesuffix("."))], request)

    def _move(self, events: Sequence[InstanceEvent]) -> None:
        host = self._cluster.host(events[0].host)
        with (
            operations.locked(self._cluster, "primacy maintain", AGAIN),
            safeguards.guarded(self._restarter.left_stopped),
        ):
            if obstacles := due.obstacles(self._cluster, may_be_unhealthy=False):
                raise Failure("MaintenanceRefused", f"{host.name} not moved: {', '.join(obstacles)}", AGAIN)
            survey = self._survey()
            if host.name not in survey.answering:  # an operator may have stopped it meanwhile
                return
            refusals.check_leaving(survey, host.name, host.group)
            lost = self._stop(host, survey, events)
            self._restarter.start(host)

            record = self._run.record
            others = tuple(event for event in record.scheduled if event not in events)
            moved_for = (*record.moved_for, *(event.id for event in events))
            self._run.record = replace(record, scheduled=others, moved_for=moved_for)
            self._restarter.await_return(host)
        without = f"; the logical slots {', '.join(lost)} are lost" if lost else ""
        self._run.report("finished", f"moved {host.name}{without}")

    def _stop(self, host: Host, survey: Survey, events: Sequence[InstanceEvent]) -> list[str]:
        """Return the slots that were lost. The event names them first, because this run may not end."""
        loss = self._restarter.foresee([host], self._consent(events))
        self._require_consent(loss, events)

        sentences = [f"moving {_described(events[0])}.", *loss.lines()]
        if loss.slots_at_risk and any(map(_is_urgent, events)):
            sentences.append("EC2's deadline leaves no time to wait for consent.")
        self._run.report("started", " ".join(sentences).removesuffix("."))
        return self._restarter.stop(host, survey.answering, self._consent(events))

    def _require_consent(self, loss: SwitchoverLoss, events: Sequence[InstanceEvent]) -> None:
        consent = self._consent(events)
        first = min(events, key=lambda event: event.not_before)
        consequence = f"If the host stays, EC2's {first.code} after {utc(first.not_before)} causes a failover"
        if loss.slots_at_risk and not consent.loses_slots:
            consequence = f"After {utc(first.not_before - URGENT_S)}, EC2's deadline forces it"
        consent.require(loss, consequence)

    def _consent(self, events: Sequence[InstanceEvent]) -> switchover.Consent:
        """Slots need no consent if EC2 is about to cause a failover, which would lose them as well."""
        forced = switchover.Consent(loses_slots=any(map(_is_urgent, events)))
        return forced.with_settings(self._settings.get)

    def _finish_restarts(self) -> None:
        """A host that does not start counts as dead."""
        for host in self._restarter.interrupted():
            try:
                with operations.locked(self._cluster, "primacy maintain", AGAIN):
                    self._restarter.finish(host)
            except Failure as failure:
                if self._cluster.is_stopped:
                    raise
                note(f"{failure.name}: {failure.message}")
            else:
                self._run.report("finished", f"started {host.name}, whose restart was interrupted")


def _checks(survey: Survey) -> Checks:
    names = {one["InstanceId"]: name for name, one in survey.instances.items()}
    listed = survey.ec2.describe_instance_status(InstanceIds=list(names))["InstanceStatuses"]
    return {names[one["InstanceId"]]: one for one in listed if one["InstanceState"]["Name"] == "running"}


def _first_possible(survey: Survey, lost: Sequence[Loss], request: plan.Request) -> tuple[Loss, plan.Plan]:
    """One loss may be in the way of another's replacement, as a dead NAT instance is."""
    refused = []
    for loss in lost:
        try:
            return loss, plan.from_survey(survey, replace(request, host=loss.host))
        except Failure as refusal:
            refused.append(
                Failure(refusal.name, f"{loss.host} not replaced: {refusal.message}", refusal.hint)
            )
    raise refused[0]


def _postponing(planned: plan.Plan, hosts: Sequence[str]) -> plan.Plan:
    """Return the plan with a site.yml that does not launch these hosts."""
    extra = (*planned.settings.extra, "-e", json.dumps({"replace_postponed": hosts}))
    settings = replace(planned.settings, extra=extra)
    return replace(planned, survey=replace(planned.survey, settings=settings))


def _is_urgent(event: InstanceEvent) -> bool:
    return event.not_before - time.time() < URGENT_S


def _described(event: InstanceEvent) -> str:
    return f"{event.host}: EC2 has scheduled {event.code} for {utc(event.not_before)}"
