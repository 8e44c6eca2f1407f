"""After a teardown, one list names all that is left of the cluster, and nothing of others."""

from __future__ import annotations

from typing import Any

from botocore.exceptions import EndpointConnectionError
from tests.unit.ec2_lab.api_lab import Lab
from tests.unit.secrets.controllers import APP, SECRET, Controller

from primacy.controller.ownership import keys
from primacy.controller.remains import FINDERS, Request, remains
from primacy.node.monitor.cloudwatch import names
from primacy_base.common.ownership import Owner

OWNER = Owner("main", "eu-central-1")


def listed(lab: Lab, owner: Owner = OWNER, **request: Any) -> str:
    kinds = ("data volumes", "log groups", "secrets", "KMS keys")  # this lab has no S3
    return "\n".join(
        line for kind in kinds for line in FINDERS[kind](lab.client, owner, Request("t", **request))
    )


def test_everything_that_is_billed_is_named_until_it_is_deleted(lab: Lab, first: Controller) -> None:
    first.step("publish", APP | {"has_parameter": True})
    keys.create(lab.client("kms"), OWNER, keys.for_volumes("main"), '{"Statement": []}')
    group = names.log_group("main", next(iter(names.LOGS)))
    lab.client("logs").create_log_group(logGroupName=group, tags=OWNER.tags())
    of_secrets = [SECRET, "primacy/main/roles/app", "/primacy/main/roles/app", "primacy-main.app"]
    others = ["vol-1", group, "alias/primacy-main.", "alias/primacy/main/secrets"]

    before = listed(lab, volumes=["vol-1"])
    assert [name for name in (*of_secrets, *others) if name not in before] == []
    assert listed(lab, Owner("mai", OWNER.region)) == ""

    first.step("delete")
    after = listed(lab, volumes=["vol-1"])
    assert [name for name in (*of_secrets, *others) if name in after] == others


def test_a_service_that_does_not_answer_is_reported_only_if_the_cluster_used_it() -> None:
    def unreachable(*_: object) -> Any:
        raise EndpointConnectionError(endpoint_url="nowhere")

    found = remains(unreachable, OWNER, Request("leases", in_use=["secrets"]))

    assert [line.partition(",")[0] for line in found] == ["Perhaps its secrets"]
