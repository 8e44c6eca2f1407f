"""`primacy apply` for both clusters of a pair. Every step is a run for one of them, and can be repeated."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import click

from primacy.cli.cluster import inventory_files, pair
from primacy.cli.cluster.connection import Cluster
from primacy.cli.console import hints
from primacy.cli.console.errors import Failure
from primacy.cli.console.text import progress, say
from primacy.cli.playbook.run_ansible import Outcome
from primacy_base.inventory import partner_place

Run = Callable[[str, Cluster, Callable[[str], None]], Outcome]  # a playbook, and where its messages go
VARIABLES = ("primacy_cluster", "primacy_region", "primacy_partner", "primacy_secrets", "primacy_secrets_dir")


@dataclass(frozen=True, slots=True)
class Side:
    """One cluster of the pair, which need not have any instance."""

    cluster: Cluster
    name: str
    region: str
    named: Mapping[str, str]  # its primacy_partner
    secrets_dir: str  # empty if its secrets are in Secrets Manager

    def secrets(self) -> Mapping[str, bytes]:
        from primacy.controller.partner import shared_secrets  # slow to import

        place = {"cluster": self.name, "region": self.region, "secrets_dir": self.secrets_dir}
        return dict(self._read(lambda: shared_secrets.of_partner(place)))

    def record(self) -> dict[str, Any]:
        return dict(json.loads(self.secrets().get("pair.json", b"{}")))

    def has_nodes(self) -> bool:
        from primacy.controller import aws  # slow to import
        from primacy.controller.partner import network

        found = self._read(lambda: network.nodes(aws.client("ec2", self.region, aws.BRIEF), self.name))
        return bool(found["members"])

    def _read(self, ask: Callable[[], Mapping[str, Any]]) -> Mapping[str, Any]:
        from primacy.controller import aws  # slow to import

        try:
            return ask()
        except (*aws.ERRORS, OSError) as error:
            hint = "Check your AWS credentials. If that region is down, apply only the other cluster."
            raise Failure(
                "AwsCallFailed", f"cannot read {self.name} in {self.region}: {error}", hint
            ) from None


def find(cluster: Cluster, typed: Sequence[str], extra: Sequence[str]) -> tuple[Side, Side] | None:
    """Return this cluster and its partner, if --partner is typed or the pair of `init` is not built yet."""
    if not typed and not partner_place.named(cluster.inventory).get("first"):
        return None
    if not (sources := typed or hints.partner()):
        return None

    other = Cluster(sources)
    click.get_current_context().call_on_close(other.close)
    if typed:
        return _sides(cluster, other, extra)
    try:
        both = _sides(cluster, other, extra)
        return both if _is_unfinished(both) else None
    except Failure:  # a lost or former partner must not keep this cluster from being applied
        return None


def _sides(cluster: Cluster, other: Cluster, extra: Sequence[str]) -> tuple[Side, Side]:
    ours = _side(cluster, extra)
    theirs = _side(other, extra)
    for one, two in ((ours, theirs), (theirs, ours)):
        if one is two or (one.named.get("cluster"), one.named.get("region")) != (two.name, two.region):
            message = f"primacy_partner of {one.name} does not name {two.name} in {two.region}"
            raise Failure("BadArgument", message, "`primacy init --standby-of` writes a partner's inventory.")
    if ours.secrets_dir and ours.secrets_dir == theirs.secrets_dir:
        message = f"{ours.name} and {theirs.name} would both keep their secrets in {ours.secrets_dir}"
        raise Failure("PartnerRefused", message, "Give each its own primacy_secrets_dir.")
    return ours, theirs


def _side(cluster: Cluster, extra: Sequence[str]) -> Side:
    values = inventory_files.variables(cluster.inventory, VARIABLES, extra)
    is_stored = values.get("primacy_secrets") == "secrets-manager"
    directory = "" if is_stored else str(Path(values.get("primacy_secrets_dir", "")).expanduser().resolve())
    name = str(values.get("primacy_cluster", ""))
    return Side(
        cluster, name, values.get("primacy_region", ""), values.get("primacy_partner") or {}, directory
    )


def _is_unfinished(both: Sequence[Side]) -> bool:
    records = [side.record() for side in both]
    if any(record.get("is_built") for record in records):
        return False
    was_torn_down = not all(records) and any(record.get("partner") for record in records)
    return not was_torn_down


def apply(both: tuple[Side, Side], run: Run) -> None:
    """Build what is missing of the pair, or else update both clusters."""
    built = [side for side in both if side.has_nodes()]
    states = {side.name: _state(side) for side in built}
    by_state = {states.get(side.name): side for side in both}
    if "detached" in by_state:
        hint = "Remove primacy_partner from both inventories, and run `primacy -i EACH_INVENTORY apply`."
        raise Failure("PartnerRefused", f"{by_state['detached'].name} has detached from its partner", hint)
    if by_state.keys() == {"writer", "standby"}:
        writer, standby = by_state["writer"], by_state["standby"]
        _update(writer, standby, run)
    else:
        writer = by_state.get("writer") or _with_data(both, built, by_state.get("standby"))
        standby = both[1] if writer is both[0] else both[0]
        _build(writer, standby, built, run)

    for side in both:
        side.cluster.reload()
    pair.writer_first(writer.cluster, standby.cluster)  # a run that waits for its partner succeeds too
    progress(f"Done. {writer.name} is the writer, and {standby.name} is its standby cluster.")


def _state(side: Side) -> str:
    """Return the cluster's part in the pair; empty if an interrupted run has left it without agents."""
    try:
        return pair.state_of(side.cluster)
    except Failure:
        return ""


def _with_data(both: tuple[Side, Side], built: Sequence[Side], standby: Side | None) -> Side:
    """Return the cluster to begin with. The playbooks refuse what a wrong choice would harm."""
    if standby and len(built) == 1:
        message = f"the writer of {standby.name} has no instances"
        hint = f"First take over in {standby.name}: {hints.LOST_REGION}"
        raise Failure("PartnerRefused", message, hint)
    if len(built) == 1:
        return built[0]
    candidates = [side for side in both if side is not standby]
    return next((side for side in candidates if side.name == side.named.get("first")), candidates[0])


def _build(writer: Side, standby: Side, built: Sequence[Side], run: Run) -> None:
    if standby not in built:
        has_database = writer in built and "system-identifier" in writer.secrets()
        progress(f"== {writer.name}: {'describe it to its partner' if has_database else 'build it'}")
        run("provision" if has_database else "site", writer.cluster, _discard)

    progress(f"== {standby.name}: build its nodes, the peering and the witness")
    run("site", standby.cluster, _discard)
    progress(f"== {writer.name}: admit {standby.name}, which copies the database")
    run("site", writer.cluster, _without_next_apply)
    progress(f"== {standby.name}: wait for the copy, and verify it")
    run("site", standby.cluster, say)


def _update(writer: Side, standby: Side, run: Run) -> None:
    """The standby cluster comes first, unless it refuses a change that the writer must make before it."""
    is_refused = False
    try:
        progress(f"== {standby.name}")
        run("site", standby.cluster, _without_next_apply)
    except Failure as failure:
        if "PartnerRefused" not in failure.message:
            raise
        is_refused = True

    before = writer.record()
    progress(f"== {writer.name}")
    run("site", writer.cluster, _without_next_apply)
    if is_refused or _offered(writer.record()) != _offered(before):
        progress(f"== {standby.name}: apply the changes of {writer.name}")
        run("site", standby.cluster, say)


def _offered(record: Mapping[str, Any]) -> tuple[object, ...]:
    """Return what the partner reads from a pair.json."""
    return record.get("own"), record.get("passwords"), record.get("roles")


def _discard(_message: str) -> None:
    """A later run for the same cluster repeats what still matters."""


def _without_next_apply(message: str) -> None:
    """Print all but the step that this command takes next."""
    if not message.startswith("NextApply:"):
        say(message)
