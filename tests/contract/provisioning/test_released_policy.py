"""Today's playbooks work under the controller's policy of 0.1.2, for its clusters and for new ones.

Method: the real playbooks without hosts, with every feature of that release, and IAM enforced. Until the
teardown, the operator lacks the rows of the policy that site.yml did not need.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass

import pytest

from primacy.node.monitor.cloudwatch import names
from tests.contract.provisioning.account import Account, Snapshot, differences
from tests.contract.provisioning.released_policy import (
    RARELY_NEEDED,
    RELEASE,
    credentials_for,
    released_actions,
)
from tests.contract.provisioning.test_released_resources import Upgrader
from tests.unit.ec2_lab.s3_lab import fresh_s3
from tests.unit.roles.region import ROOT

pytestmark = pytest.mark.playbook


@dataclass
class Cluster:
    operator: Upgrader
    account: Account
    empty: Snapshot

    def allows(self, actions: list[str]) -> None:
        self.operator.access_key = credentials_for(
            self.account.client("iam"), self.account.client("sts"), actions
        )["AccessKeyId"]

    def is_brought_in_line(self) -> int:
        """Run the parts of site.yml that call AWS, and return how many tasks changed something."""
        changed = self.operator.provisions()
        sent = [("Serving", ""), *(("LogDelay", node) for node in ("db1", "db2", "read1"))]
        data = [
            {"MetricName": metric, "Dimensions": names.dimensions(metric, "shop", node), "Value": 1}
            for metric, node in sent
        ]
        self.account.client("cloudwatch").put_metric_data(Namespace=names.NAMESPACE, MetricData=data)
        self.operator.takes_the_later_steps()
        return changed

    def said(self, playbook: str) -> str:
        return " ".join((self.operator.place / f"{playbook}.log").read_text().split())


@pytest.fixture(scope="module", params=["released", "new"])
def cluster(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    here = tmp_path_factory.mktemp(request.param)
    with fresh_s3(here) as s3:
        account = Account(s3.region)
        account.client("sns").create_topic(Name="shop")
        cluster = Cluster(Upgrader(s3.region, here / "shop", RELEASE), account, account.snapshot())
        cluster.allows(released_actions(RARELY_NEEDED))
        if request.param == "released":
            cluster.is_brought_in_line()

        cluster.operator.tree = ROOT
        cluster.is_brought_in_line()
        yield cluster


def test_a_repeated_run_changes_nothing_and_names_each_missing_permission(cluster: Cluster) -> None:
    assert cluster.operator.provisions() == 0

    assert set(
        re.findall(r"PolicyOutdated: your AWS identity is denied (\S+),", cluster.said("provision"))
    ) == {
        "cloudwatch:ListTagsForResource",
        "logs:ListTagsForResource",
        "iam:TagPolicy",
        "ssm:ListTagsForResource",
        "route53:ListTagsForResource",
        "route53:ChangeTagsForResource",
    }


def test_teardown_deletes_what_it_did_in_that_release_except_the_log_groups(cluster: Cluster) -> None:
    instances = [one for key, one in cluster.account.snapshot().items() if key.kind == "instance"]
    nodes = [one["InstanceId"] for one in instances if one["Tags"]["primacy:role"] == "db"]
    cluster.account.client("ec2").stop_instances(InstanceIds=nodes)  # stopped nodes are not asked over SSH
    for node in nodes:
        cluster.account.lab.until_state(node, "stopped")
    volumes = [mapping["Ebs"] for one in instances for mapping in one["BlockDeviceMappings"]]
    cluster.allows(released_actions(set(RARELY_NEEDED) - {"`teardown.yml`"}))

    cluster.operator.tears_down_everything([v["VolumeId"] for v in volumes if not v["DeleteOnTermination"]])

    end = cluster.account.snapshot()
    left = {
        key
        for key, found in end.items()
        if key not in cluster.empty
        and not (key.kind == "KMS key" or found.get("DeletedDate") or key.name.endswith("-copy"))
        and not key.name.startswith("released-")
    }
    assert differences(cluster.empty, end) == {}
    assert {key.kind for key in left} == {"log group"}
    assert all(key.name in cluster.said("teardown").rpartition("These remain")[2] for key in left)
