"""The part of `primacy resize` for nodes on instance store, which are replaced because a stop erases them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

from primacy.cli.cluster.connection import Cluster
from primacy.cli.console.errors import Failure, reported
from primacy.cli.console.text import progress
from primacy.cli.hosts import switchover
from primacy.cli.hosts.replacement import plan, run
from primacy.cli.hosts.survey import Settings, Survey, take_survey
from primacy.controller import aws, replacement
from primacy_base.common.ownership import tag_of


@dataclass(frozen=True, slots=True)
class Resize:
    """Every method raises Failure."""

    cluster: Cluster
    survey: Survey
    request: plan.Request  # without a host

    @classmethod
    def of(cls, cluster: Cluster, extra: Sequence[str], consent: switchover.Consent) -> Resize:
        with reported(), aws.failing_as("AwsCallFailed", plan.AWS_HINT):
            settings = Settings.read(cluster, extra)
            request = plan.Request("", consent=consent.with_settings(settings.get))
            return cls(cluster, take_survey(cluster, settings), request)

    @property
    def nodes(self) -> list[str]:
        return _due(self.survey)

    def check(self) -> list[str]:
        """Refuse what cannot work, and return what the switchover loses."""
        survey = self.survey
        if survey.settings.has("partner"):
            message = f"the partner would refuse all new nodes of {survey.settings.name}"
            raise Failure("NotInAPair", message, "Run `primacy replace --all --partner PARTNER_INVENTORY`.")

        with reported(), aws.failing_as("AwsCallFailed", plan.AWS_HINT):
            plan.from_survey(survey, replace(self.request, host=self.nodes[0]))
        if survey.primary not in self.nodes:
            return []

        loss = switchover.foresee(self.cluster, self.cluster.node(survey.informant), self.request.consent)
        self.request.consent.require(loss)
        return loss.lines()

    def perform(self) -> None:
        """Replace the nodes in turn. Each is planned at its turn, because the primary may have moved."""
        done: set[str] = set()
        with reported(), aws.failing_as("AwsCallFailed", plan.AWS_HINT):
            while True:
                survey = take_survey(self.cluster, self.survey.settings)
                node = next((name for name in _due(survey) if name not in done), None)
                if node is None:
                    return
                progress(f"Replacing {node}")
                run.replace(self.cluster, plan.from_survey(survey, replace(self.request, host=node)))
                done.add(node)


def _due(survey: Survey) -> list[str]:
    """Return the nodes to replace: first any whose replacement has begun, and the primary last."""
    wanted = survey.settings.get("primacy_instance_types")["db"]
    nodes = [name for name, role in survey.planned().items() if role == "db"]
    present = {name: survey.instances[name] for name in nodes if name in survey.instances}
    begun = [name for name in nodes if name not in present or tag_of(present[name], replacement.STEP)]
    differing = [name for name, one in present.items() if name not in begun and one["InstanceType"] != wanted]
    return begun + sorted(differing, key=lambda name: (survey.is_healthy(name), name == survey.primary))
