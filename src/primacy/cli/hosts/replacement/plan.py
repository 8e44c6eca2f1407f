"""Plans the replacement of one host. It changes nothing."""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from primacy.cli.cluster.connection import Cluster
from primacy.cli.console.errors import Failure, reported
from primacy.cli.hosts.replacement import refusals
from primacy.cli.hosts.survey import Settings, Survey, should_answer, take_survey
from primacy.cli.hosts.switchover import NO_CONSENT, Consent
from primacy.controller import aws, instance_store, replacement
from primacy.controller.replacement import data_volume_of, host_of, zone_of
from primacy_base.common.ownership import CLUSTER, tag_of

if TYPE_CHECKING:
    from mypy_boto3_ec2.type_defs import InstanceTypeDef, VolumeTypeDef

BOOT_S = 600.0  # a new instance that is silent for longer is replaced in turn
AWS_HINT = "Compare your permissions with `primacy iam-policy`, and repeat the command."


@dataclass(frozen=True, slots=True)
class Request:
    host: str
    zone: str = ""
    instance_type: str = ""
    keeps_volume: bool = False
    volume_id: str = ""  # keep this one, in place of the node's last
    consent: Consent = NO_CONSENT


@dataclass(frozen=True, slots=True)
class Plan:
    request: Request
    survey: Survey
    role: str
    zone: str  # empty: site.yml chooses
    kept_volume: str = ""
    outdated_volumes: Sequence[str] = ()
    is_launched: bool = False  # an earlier run has launched the new instance

    @property
    def host(self) -> str:
        return self.request.host

    @property
    def settings(self) -> Settings:
        return self.survey.settings

    @property
    def old(self) -> InstanceTypeDef | None:
        return None if self.is_launched else self.survey.instances.get(self.host)

    @property
    def erases_data(self) -> bool:
        return bool(self.old and instance_store.holds_data(self.old))

    @property
    def is_serving(self) -> bool:
        """True if the old instance works. It then leaves only once EC2 has launched the new one."""
        if not self.old or self.host not in self.survey.answering:
            return False
        return self.role != "db" or self.survey.is_healthy(self.host)

    @property
    def switches_over(self) -> bool:
        return bool(
            self.old and self.survey.primary == self.host and refusals.successors(self.survey, self.host)
        )

    def lines(self) -> list[str]:
        steps = [f"  {number}. {step}." for number, step in enumerate(self._steps(), 1)]
        return [f"{self.host} {self._condition()}.", *steps, *self.notes()]

    def _condition(self) -> str:
        instance = self.survey.instances.get(self.host)
        if not instance:
            return "has no instance"

        if self.is_launched:
            state = "is the new instance of a replacement that has not ended"
        elif self.host == self.survey.primary:
            state = "is the primary"
        elif instance["State"]["Name"] != "running":
            state = f"is {instance['State']['Name']}"
        elif zone_of(instance) in self.settings.avoided_zones:
            state = "is in an avoided zone"
        elif self.host not in self.survey.answering:
            state = "does not answer"
        else:
            state = "is running" if self.is_serving else "is not healthy"
        return f"({instance['InstanceId']}, {instance['InstanceType']}, {zone_of(instance)}) {state}"

    def _steps(self) -> Iterator[str]:
        launch = f"Launch a new {self.request.instance_type or self.usual_type() or 'instance'}"
        launch += f" in {self.zone}" if self.zone else ""
        if self.is_serving:
            yield launch
        if self.switches_over:
            yield "Switch over to a standby, which disconnects the clients briefly"
        if self.old:
            data = " and its copy of the data" if self.erases_data else ""
            yield f"Terminate {self.old['InstanceId']}, and delete its root volume{data}"
        if not self.is_serving and not self.is_launched:
            yield launch
        if self.kept_volume:
            yield f"Attach the data volume {self.kept_volume}"
        yield "Run `primacy apply`, which also applies any other change in the inventory"
        if self.role == "db":
            yield f"Wait until {self.host} has {'recovered' if self.kept_volume else 'joined the cluster'}"

    def usual_type(self) -> str:
        return str((self.settings.get("primacy_instance_types") or {}).get(self.role, ""))

    def notes(self) -> Iterator[str]:
        if self.outdated_volumes:
            yield f"The old data volume is kept: {', '.join(self.outdated_volumes)}."
        if self.old and self.host == self.survey.primary and not self.switches_over:
            yield "No standby can take over, so the database is unavailable until the end."
        if self.request.instance_type not in ("", self.usual_type()):
            setting = f"primacy_instance_types.{self.role}"
            yield (f"The next replacement or `primacy resize` returns to the type in {setting}.")

        neighbours = refusals.neighbours(self.survey, self.host, self.zone)
        if neighbours:
            yield f"{self.host} will share its zone with {', '.join(neighbours)}."
        missing = self.survey.planned().keys() - self.survey.instances.keys() - {self.host}
        if missing:
            yield f"`primacy apply` also launches {', '.join(sorted(missing))}, with new volumes."


def make(cluster: Cluster, request: Request, extra: Sequence[str] = ()) -> Plan:
    """Return the plan, or raise Failure if the host cannot be replaced now."""
    with reported(), aws.failing_as("AwsCallFailed", AWS_HINT):
        return from_survey(take_survey(cluster, Settings.read(cluster, extra)), request)


def from_survey(survey: Survey, request: Request) -> Plan:
    host = request.host
    role = refusals.planned_role(survey, host)
    keeps_volume = request.keeps_volume or bool(request.volume_id)
    is_local = role == "db" and survey.on_instance_store
    if keeps_volume and (role != "db" or is_local):
        raise Failure("BadArgument", f"{host} has no data volume", "Omit --keep-volume and --volume.")
    refusals.check_cluster(survey, host, role)

    zone = _named_zone(survey, request.zone) if request.zone else ""
    if _is_launched(survey, request, zone):
        return Plan(request, survey, role, zone_of(survey.instances[host]), is_launched=True)

    volumes = _volumes(survey, host) if role == "db" else []
    kept = _kept_volume(survey, request, volumes) if keeps_volume else None
    if kept:
        zone = _zone_of_volume(survey, kept, zone)
    zone = zone or _usual_zone(survey, host, role)
    kept_id = kept["VolumeId"] if kept else ""
    planned = Plan(request, survey, role, zone, kept_id, [one for one in volumes if one != kept_id])

    if is_local:
        refusals.check_erasure(survey, host, will_be_drained=planned.is_serving)
    if role == "db":
        refusals.check_data(survey, host, kept_id)
    if planned.is_serving:
        refusals.check_leaving(survey, host, role)
    if planned.old:
        refusals.check_votes(survey, host)
        refusals.check_instance(survey, planned.old)
    refusals.check_zone(survey, host, role, zone)
    if request.instance_type:
        refusals.check_type(survey, role, request.instance_type, zone)
    if is_local:
        refusals.check_disk(survey, request.instance_type or planned.usual_type())
    return planned


def _is_launched(survey: Survey, request: Request, zone: str) -> bool:
    """True if an interrupted run has launched the host's instance as requested, and it is alive."""
    instance = survey.instances.get(request.host)
    if not instance or tag_of(instance, replacement.STEP) != replacement.JOINING:
        return False

    is_young = time.time() - instance["LaunchTime"].timestamp() < BOOT_S
    may_boot = instance["State"]["Name"] == "pending" or should_answer(instance, survey.settings)
    waiting = replacement.kept_volumes(survey.ec2, survey.settings.name).get(request.host, {})
    volume_id = data_volume_of(instance) or waiting.get("VolumeId")
    return (
        (request.host in survey.answering or (is_young and may_boot))
        and zone in ("", zone_of(instance))
        and request.instance_type in ("", instance["InstanceType"])
        and request.volume_id in ("", volume_id)
    )


def _volumes(survey: Survey, node: str) -> list[str]:
    """Return the node's data volume, or else those that may have been its last."""
    attached = data_volume_of(survey.instances[node]) if node in survey.instances else ""
    if attached:
        return [attached]
    return [one["VolumeId"] for one in replacement.left_volumes(survey.ec2, survey.settings.name, node)]


def _kept_volume(survey: Survey, request: Request, own: Sequence[str]) -> VolumeTypeDef:
    node = request.host
    cluster = survey.settings.name
    if not request.volume_id and not own:
        older = ", ".join(replacement.outdated_volumes(survey.ec2, cluster, node))
        hint = "Omit --keep-volume to copy the primary, or name an older volume with --volume"
        hint += f": {older}." if older else "."
        raise Failure("VolumeUnusable", f"EC2 has no current data volume of {node}", hint)

    wanted = [request.volume_id] if request.volume_id else own
    volumes = aws.volumes(survey.ec2, aws.where("volume-id", *wanted), aws.where(f"tag:{CLUSTER}", cluster))
    if not volumes:
        hint = f"Check the ID. A volume from a snapshot needs the tag {CLUSTER}={cluster}."
        raise Failure("VolumeUnusable", f"the cluster {cluster} has no volume {wanted[0]}", hint)
    if len(volumes) > 1:
        listed = ", ".join(f"{one['VolumeId']} (created {one['CreateTime']:%F %R} UTC)" for one in volumes)
        raise Failure(
            "VolumeUnusable", f"{node} has left several volumes: {listed}", "Name one with --volume."
        )

    volume = volumes[0]
    if volume["VolumeId"] not in own and volume["State"] != "available":
        message = f"{volume['VolumeId']} is {volume['State']}, and is not the data volume of {node}"
        raise Failure("VolumeUnusable", message, "Name a volume that is available.")
    return volume


def _zone_of_volume(survey: Survey, volume: VolumeTypeDef, named: str) -> str:
    zone = volume["AvailabilityZone"]
    if zone not in survey.settings.usable_zones or named not in ("", zone):
        allowed = named or " or ".join(survey.settings.usable_zones)
        message = f"{volume['VolumeId']} is in {zone}, and cannot be attached to an instance in {allowed}"
        hint = "Use that zone, or omit --keep-volume to copy the primary."
        raise Failure("VolumeUnusable", message, hint)
    return zone


def _named_zone(survey: Survey, typed: str) -> str:
    """Return the zone that eu-central-1b, 1b or b means."""
    usable = survey.settings.usable_zones
    for zone in usable:
        if typed in (zone, zone[-2:], zone[-1]):
            return zone
    hint = f"Choose from {', '.join(usable)}: the zones in primacy_azs that are not in primacy_avoid_azs."
    raise Failure("BadArgument", f"--zone is {typed}, which the cluster does not use", hint)


def _usual_zone(survey: Survey, host: str, role: str) -> str:
    """Return the host's zone if it is usable. Else a node goes to the emptiest, away from the primary."""
    usable = survey.settings.usable_zones
    spares = [one for one in replacement.spares(survey.ec2, survey.settings.name) if host_of(one) == host]
    instances = [survey.instances[host]] if host in survey.instances else spares
    for instance in instances:
        if zone_of(instance) in usable:
            return zone_of(instance)
    if role != "db" or host.startswith("read"):
        return ""

    taken = [
        *survey.node_zones.values(),
        *(zone_of(survey.instances[one]) for one in survey.with_role("quorum")),
    ]
    # Beside the primary, a standby would not be in the sync set.
    of_primary = survey.node_zones.get(survey.primary)
    return min(usable, key=lambda zone: (taken.count(zone), zone == of_primary), default="")
