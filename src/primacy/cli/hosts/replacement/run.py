"""Carries out the plan for one host.

The point of no return is the one call that retags the old instance. A failure before it puts the host back
into service. After it the host is missing, and site.yml launches whatever is missing.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import partial

from primacy.cli.cluster import operations, safeguards
from primacy.cli.cluster.connection import Cluster
from primacy.cli.cluster.safeguards import Safeguard
from primacy.cli.console.errors import Failure, reported
from primacy.cli.console.text import progress, say
from primacy.cli.hosts import egress, node, switchover
from primacy.cli.hosts.replacement import partners, plan, refusals
from primacy.cli.hosts.replacement.plan import Plan
from primacy.cli.hosts.survey import Survey, take_survey
from primacy.cli.playbook.run_ansible import play
from primacy.controller import aws, read_cluster, replacement
from primacy_base.common.wait import wait_until
from primacy_base.hosts.service import SEE_STATUS

AGAIN = "Repeat the command to continue."


def replace(cluster: Cluster, planned: Plan, partner: Cluster | None = None) -> None:
    """Replace the host, or continue to. Takes the playbook lock. Raises Failure."""
    run = _Run(cluster, planned, partner)
    with safeguards.guarded(run.still_off, AGAIN), reported(), aws.failing_as("AwsCallFailed", plan.AWS_HINT):
        if planned.old:
            refusals.check_permissions(planned.survey, planned.old, planned.kept_volume)
        if planned.is_serving:
            run.play("provision", launches_spare=True)
        if not planned.is_launched:
            with operations.locked(planned.settings, f"replace {planned.host}", AGAIN):
                run.remove_old()
        run.play("site", launches_spare=False)
        run.finish()


@dataclass(slots=True)
class _Run:
    cluster: Cluster
    planned: Plan
    partner: Cluster | None
    has_stopped_node: bool = False
    moved_tables: Sequence[str] = ()

    def play(self, playbook: str, *, launches_spare: bool) -> None:
        planned = self.planned
        request = {  # controller.machines.Replacing
            "host": planned.host,
            "zone": planned.zone,
            "instance_type": planned.request.instance_type,
            "may_move": not (planned.request.zone or planned.kept_volume or launches_spare),
            "launches_spare": launches_spare,
            "keeps_volume": bool(planned.kept_volume),
        }
        variables = json.dumps({"replace_request": request})
        try:
            play(playbook, self.cluster.inventory, *planned.settings.extra, "-e", variables)
        finally:
            self.cluster.close()
            self.cluster.reload()

    def remove_old(self) -> None:
        if self.planned.is_serving:
            replacement.require_spare(self.planned.survey.ec2, self.planned.settings.name, self.planned.host)
        now = self._plan_again()
        if now.is_serving and now.host not in self.planned.survey.answering:
            hint = "To replace it anyway, repeat the command."
            raise Failure(refusals.REFUSED, f"{now.host} has returned since the plan was made", hint)
        if now.switches_over:
            switchover.perform(
                self.cluster,
                self.cluster.node(now.survey.informant),
                now.host,
                f"primacy replace {now.host}",
                now.request.consent,
            )
            now = self._plan_again()
            if now.survey.primary in ("", now.host):
                raise Failure("PrimaryMissing", f"no standby has taken over from {now.host}", SEE_STATUS)

        if now.role == "nat" and now.old:
            self.moved_tables = egress.move_away(self.cluster, now.survey.ec2, now.host, now.survey.answering)
        if now.role == "db" and now.is_serving:
            self.has_stopped_node = True
            is_primary = now.host == now.survey.primary
            node.stop(
                self.cluster, now.host, is_primary=is_primary, has_balancer=now.settings.has("balancer")
            )
            if not now.kept_volume:
                now = self._plan_again()  # the primary may have failed meanwhile
        self._terminate(now)

    def _plan_again(self) -> Plan:
        """Repeat all checks, and make sure that they are about the instance that was shown."""
        now = plan.from_survey(self._survey(), self.planned.request)
        shown = (self.planned.old or {}).get("InstanceId")
        present = now.survey.instances.get(now.host, {}).get("InstanceId")
        if present not in (None, shown):
            message = f"another run has given {now.host} the instance {present} meanwhile"
            raise Failure("ReplacementRefused", message, "See `primacy status`.")
        return now

    def _terminate(self, now: Plan) -> None:
        survey = now.survey
        name = now.settings.name
        if now.erases_data:
            refusals.check_erasure(survey, now.host)

        has_other_primary = now.role == "db" and survey.primary not in ("", now.host)
        # EC2 may take hours to terminate an instance that it cannot reach.
        is_lost = bool(now.old and now.old["State"]["Name"] != "stopped" and now.host not in survey.answering)
        is_barred = is_lost and has_other_primary
        if now.old and is_barred:
            node.retire(self.cluster, survey.informant, now.host, now.old["InstanceId"])

        # First, or site.yml could launch the node with an empty volume.
        replacement.mark_kept(survey.ec2, now.host, now.kept_volume, now.outdated_volumes)
        if now.old:
            progress(f"Terminating {now.old['InstanceId']}")
            replacement.set_aside(survey.ec2, now.old)
        for volume_id in now.outdated_volumes:  # last: until now, the node might have stayed on its volume
            replacement.tag(survey.ec2, volume_id, {replacement.OUTDATED: "true"})
        replacement.terminate_replaced(survey.ec2, name)

        if now.kept_volume or (now.role == "db" and not is_barred):
            wait_until(lambda: not self._former(usable_only=True), replacement.CHANGE_S, aws.STEP_S)
            if has_other_primary:
                for instance_id in self._former():
                    node.retire(self.cluster, survey.informant, now.host, instance_id)

    def finish(self) -> None:
        planned = self.planned
        host = planned.host
        if self.partner and planned.role == "db":
            partners.admit(self.partner, host)

        survey = self._survey()
        if host not in survey.instances:
            raise Failure("MachinesDiffer", f"site.yml has launched no {host}", "See `primacy plan`.")
        if planned.role == "db" and not self.partner:
            partners.require_source(survey, host)
        informant = survey.informant or host
        part = node.await_joined(self.cluster, informant, host) if planned.role == "db" else "is set up"
        if planned.role == "nat":
            egress.move_back(self.cluster, survey.ec2, host, self.moved_tables)

        retired = {one["instance"] for one in survey.status.get("retired", ())} if survey.status else set()
        for instance_id in self._former():
            if planned.role == "db" and instance_id not in retired:  # there was no primary to ask before
                node.retire(self.cluster, survey.informant, host, instance_id)
            say(f"EC2 has yet to terminate {instance_id}. The cluster no longer uses it.")

        new = survey.instances[host]
        replacement.untag(survey.ec2, new["InstanceId"], replacement.STEP)
        say(f"{host} is now {new['InstanceId']} in {replacement.zone_of(new)}. It {part}.")
        for volume_id in replacement.outdated_volumes(survey.ec2, planned.settings.name, host):
            command = f"aws ec2 delete-volume --region {planned.settings.region} --volume-id {volume_id}"
            say(f"An old data volume of {host} is billed until you run: {command}")
        if planned.kept_volume and len(survey.node_zones) > 1:
            say("If 0.4.0 or another node last used this volume, its marks are lost: run `primacy verify`.")
        if planned.role == "db" and planned.settings.has("partner") and not self.partner:
            say(f"Now run `primacy -i PARTNER_INVENTORY apply`. Until then, the partner refuses {host}.")

    def still_off(self) -> Iterator[Safeguard]:
        """Yield what a failure leaves off. EC2 tells whether the point of no return has been passed."""
        planned = self.planned
        ec2 = planned.survey.ec2
        members = {one["InstanceId"] for one in read_cluster.instances(ec2, planned.settings.name)}
        is_member = bool(planned.old and planned.old["InstanceId"] in members)
        if is_member:
            for spare in replacement.spares(ec2, planned.settings.name):
                if replacement.host_of(spare) == planned.host:
                    progress(
                        f"The unused instance {spare['InstanceId']} is billed until the next `primacy apply`."
                    )

        if is_member and self.has_stopped_node:
            start = partial(node.start, self.cluster, planned.host)
            yield Safeguard(f"the node {planned.host}", "stopped. `primacy apply` starts it.", start)
        else:
            yield from safeguards.after_playbooks(self.cluster, replaced=planned.host)

        if planned.kept_volume and not is_member and planned.survey.primary in ("", planned.host):
            remedy = f"`primacy confirm-fenced {planned.host}` is safe once the volume has moved."
            progress(f"If `primacy status` shows FencePending, {remedy}")

    def _survey(self) -> Survey:
        return take_survey(self.cluster, self.planned.settings)

    def _former(self, *, usable_only: bool = False) -> list[str]:
        """Return the host's instances that are not terminated yet. `usable_only` leaves out avoided zones."""
        settings = self.planned.settings
        skipped = settings.avoided_zones if usable_only else []
        former = replacement.former_instances(self.planned.survey.ec2, settings.name, self.planned.host)
        return [one["InstanceId"] for one in former if replacement.zone_of(one) not in skipped]
