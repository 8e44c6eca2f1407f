"""The roles' part in a copy that fails closed, with a real Ansible and the lab's API."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import threading
import time
from pathlib import Path

import pytest
from botocore.exceptions import ClientError

from primacy.controller import policy_keeper
from primacy.controller.ownership.iam import inline_policy
from primacy_base.common import processes
from primacy_base.common.policy_expiry import expiring
from primacy_base.common.wait import wait_until
from tests.contract.provisioning.governed import REGION, TRUST
from tests.unit.ec2_lab.s3_lab import fresh_s3
from tests.unit.ec2_lab.test_api_rights import Node, allow
from tests.unit.roles.region import ROOT

pytestmark = pytest.mark.playbook

PATIENCE_S = 120
READING = json.dumps({"Version": "2012-10-17", "Statement": [allow("s3:ListBucket", "s3:GetObject")]})


@pytest.fixture(scope="module")
def s3(tmp_path_factory):
    with fresh_s3(tmp_path_factory.mktemp("s3")) as made:
        made.region.client("iam").create_role(RoleName="qa-db", AssumeRolePolicyDocument=json.dumps(TRUST))
        yield made


def start(s3, place, *tasks, **variables):
    """Run tasks for the copy qa, in a process group of their own."""
    copy = {"primacy_cluster": "qa", "primacy_copy_of": "shop", "primacy_region": REGION}
    copy |= {"primacy_secrets_dir": str(place), "ansible_python_interpreter": sys.executable}
    (place / "hosts").write_text("[db]\nlocalhost ansible_connection=local\n")
    (place / "play.yml").write_text(json.dumps([{"hosts": "db", "gather_facts": False, "tasks": tasks}]))
    environment = {
        "AWS_ENDPOINT_URL": f"http://127.0.0.1:{s3.region.port}",
        "AWS_ACCESS_KEY_ID": "AKIACONTROLLER",
        "AWS_SECRET_ACCESS_KEY": "x",
        "ANSIBLE_COLLECTIONS_PATH": str(ROOT / "playbooks/collections"),
        "ANSIBLE_ROLES_PATH": str(ROOT / "roles"),
    }
    playbook = Path(sys.executable).with_name("ansible-playbook")
    argv = (playbook, "-i", "hosts", "play.yml", "-e", json.dumps(copy | variables))
    return subprocess.Popen(
        argv,
        cwd=place,
        env=os.environ | environment,
        stdout=subprocess.PIPE,
        text=True,
        start_new_session=True,
    )


def role(name, tasks_from):
    return {"include_role": {"name": name, "tasks_from": tasks_from}}


@pytest.mark.parametrize("is_killed", [False, True])
def test_the_right_to_the_backups_ends_with_a_run_that_fails_or_is_killed(s3, tmp_path, is_killed):
    iam = s3.region.client("iam")
    failing = {"shell": f"cd {tmp_path}; touch reached; until test -e ends; do sleep 0.2; done; false"}
    plan = {"bucket": "backups", "region": REGION}
    with start(
        s3, tmp_path, role("restore", "rights"), failing, restore__rights="present", restore__plan=plan
    ) as run:
        wait_until(lambda: (tmp_path / "reached").exists() or run.poll(), PATIENCE_S)
        granted = inline_policy(iam, "qa-db", "restore")
        if is_killed:
            os.killpg(run.pid, 9)
        (tmp_path / "ends").touch()
        output = "" if is_killed else run.communicate()[0]

    assert granted, output
    assert [list(one["Condition"]) for one in granted["Statement"]] == [["DateLessThan"]]
    assert wait_until(lambda: not inline_policy(iam, "qa-db", "restore"), PATIENCE_S)


def test_the_right_is_renewed_while_the_run_lasts(s3):
    iam = s3.region.client("iam")
    with subprocess.Popen("cat", stdin=subprocess.PIPE) as run:
        request = policy_keeper.Request(REGION, "qa-db", "renewed", READING, processes.name(run.pid))
        policy_keeper.grant(iam, request)
        first = inline_policy(iam, "qa-db", "renewed")
        keeper = threading.Thread(target=policy_keeper.keep, args=(iam, request, 0.3))
        keeper.start()

        assert wait_until(lambda: inline_policy(iam, "qa-db", "renewed") != first, PATIENCE_S)
    keeper.join()


def test_the_right_expires_without_its_controller(s3):
    s3.controller().create_bucket(Bucket="backups", CreateBucketConfiguration={"LocationConstraint": REGION})
    node = Node(s3.region)

    def answer(left_s):
        node.may(*json.loads(expiring(READING, time.time() + left_s))["Statement"])
        with pytest.raises(ClientError) as refused:
            s3.client(node.keys.access_key).get_object(Bucket="backups", Key="missing")
        return refused.value.response["Error"]["Code"]

    assert (answer(600), answer(-1)) == ("NoSuchKey", "AccessDenied")


def test_site_yml_refuses_a_copy_whose_masking_has_not_finished(s3, tmp_path):
    (tmp_path / "main.restoring").mkdir()
    adopting = {"block": [role("adopt", "main")], "check_mode": True}

    output, _ = start(s3, tmp_path, adopting, postgresql_data_dir=str(tmp_path / "main")).communicate()

    assert "RestoreUnfinished" in output
    assert "clone qa`" in output


def test_the_playbook_passes_on_the_masking_report(s3, tmp_path):
    result = {"answer": {"masking_report": ["Masked in app: people"]}}

    output, _ = start(s3, tmp_path, role("restore", "report"), restore__result=result).communicate()

    assert "Masked in app: people" in output
    assert "failed=0" in output
