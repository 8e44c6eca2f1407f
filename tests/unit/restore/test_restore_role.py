"""The role `restore` refuses a cluster that exists, asks for a copy's masking, and only reads the backups."""

from __future__ import annotations

import json

import pytest
from tests.support.plays import Play

pytestmark = pytest.mark.guard

DATA_DIR = "/srv/postgresql/17/main"
PLAN = {"bucket": "backups", "region": "eu-central-1", "target": {"xid": "7"}, "summary": ""}
PREVIEW = {"result": {"answer": PLAN, "refused": ""}}
INVENTORY = {
    "primacy_cluster": "new",
    "restore_cluster": "shop",
    "postgresql_data_dir": DATA_DIR,
    "postgresql_version": 17,
    "inventory_dir": "/nonexistent",
}
MODULES = {
    "retire_lease": {"result": {"exists": False}},
    "aws_caller_info": {"account": "1"},
    "plan_restore": PREVIEW,
    "long_work": {"rc": 0, "answer": {"system_identifier": "5"}},
}


def run(tasks, variables=None, groups=None, **modules):
    play = Play(
        groups or {},
        INVENTORY | (variables or {}),
        MODULES | modules,
        host_variables={"localhost": {"restore__preview": PREVIEW}},
        skipped_roles=("backup", "failover_agent", "cluster_secrets"),
    )
    return play.run_role("restore", tasks)


def request(**variables):
    """Return what the node's program is asked to do."""
    (restoring,) = run("data", variables).called("long_work")
    return json.loads(restoring.arg("stdin"))


@pytest.mark.parametrize(
    ("variables", "modules", "error"),
    [
        ({}, {}, ""),
        ({}, {"retire_lease": {"failed": True, "msg": "ResourceNotFoundException"}}, ""),
        ({}, {"retire_lease": {"failed": True, "msg": "Throttling: try again"}}, "Throttling"),
        ({}, {"retire_lease": {"result": {"exists": True}}}, "RestoreRefused"),
        ({}, {"plan_restore": {"result": {"refused": "there is no backup"}}}, "RestoreRefused"),
        ({"restore_cluster": ""}, {}, "RestoreRefused"),
        ({"_raw_params": "CET"}, {}, "RestoreRefused"),
    ],
)
def test_the_plan_refuses_a_taken_name_and_a_doubtful_target(variables, modules, error):
    assert run("plan", variables, **modules).error == error


def test_an_inventory_that_has_a_cluster_is_refused(tmp_path):
    (tmp_path / "system-identifier").touch()

    assert run("plan", {"primacy_secrets_dir": str(tmp_path)}).error == "RestoreRefused"


@pytest.mark.parametrize(
    ("is_adopting", "groups", "error"),
    [(True, {"db": ["db1"]}, ""), (True, {}, "RestoreRefused"), (False, {"db": ["db1"]}, "RestoreRefused")],
)
def test_a_lease_is_accepted_only_from_an_interrupted_run(tmp_path, is_adopting, groups, error):
    if is_adopting:
        (tmp_path / "adopting").touch()

    play = run(
        "plan", {"primacy_secrets_dir": str(tmp_path)}, groups, retire_lease={"result": {"exists": True}}
    )

    assert play.error == error


def test_each_variable_of_a_target_reaches_the_planner_as_its_kind():
    kinds = {"restore_to": "time", "restore_snapshot": "backup", "restore_timeline": "timeline"}
    kinds |= {"restore_to_name": "name", "restore_to_xid": "xid", "restore_to_lsn": "lsn"}
    others = {"restore_generation": 2, "restore_base_backup": "F", "restore_as_of": "3:00"}

    (planning,) = run("look", kinds | others).called("plan_restore")

    question = planning.arg("request")
    assert question["typed"] == {kind: kind for kind in kinds.values()}
    assert [question[key] for key in ("cluster", "generation", "base_backup", "as_of")] == [
        "shop",
        2,
        "F",
        "3:00",
    ]


def test_the_node_restores_the_planned_target_from_the_named_generation():
    plain = request(postgresql_roles=[{"name": "app", "password_file": "app"}, {"name": "other"}])

    assert (plain["target"], plain["data_dir"], plain["allow_invalid"]) == (PLAN["target"], DATA_DIR, False)
    assert plain["replaced_passwords"] == ["app"]
    assert (plain["cluster"], request(restore_generation=2)["cluster"]) == ("shop", "shop-g2")


def test_a_copy_is_detached_and_masked_except_in_a_restore_test(tmp_path):
    (tmp_path / "mask.sql").write_text("TRUNCATE people")
    masked = {"inventory_dir": str(tmp_path), "restore_masking": {"app": "mask.sql"}}
    scripts = {"app": "TRUNCATE people"}

    def staging(**variables):
        asked = request(**variables)
        return asked["is_copy"], asked["masking"]

    assert staging() == (False, {})
    assert staging(**masked) == (False, scripts)
    assert staging(**masked, primacy_copy_of="shop") == (True, scripts)
    assert staging(**masked, primacy_copy_of="shop", restore__proof={}) == (False, {})


@pytest.mark.parametrize("result", [{"rc": 1}, {"rc": None}, {}], ids=["failed", "lost", "not started"])
def test_only_verified_data_is_adopted(result):
    failed = run("main", long_work=result)
    assert (failed.error, failed.called("copy")) == ("RestoreFailed", [])

    passed = run("main")
    assert [call.arg("content") for call in passed.called("copy")] == ["5"]


@pytest.mark.parametrize(
    ("copy_of", "state", "module"),
    [
        ("", "present", "iam_policy"),
        ("shop", "present", "temporary_policy"),
        ("shop", "absent", "iam_policy"),
    ],
)
def test_a_copy_may_read_the_backups_only_during_the_run(copy_of, state, module):
    (call,) = run("rights", {"primacy_copy_of": copy_of, "restore__rights": state}).calls

    assert call.name == module
    assert call.args.get("state", "present") == state


def test_the_new_nodes_may_only_read_that_bucket():
    (call,) = run("rights", {"restore__rights": "present"}).calls

    (statement,) = json.loads(call.arg("policy_json"))["Statement"]
    assert statement["Action"] == ["s3:GetObject", "s3:ListBucket"]
    assert statement["Resource"] == ["arn:aws:s3:::backups", "arn:aws:s3:::backups/*"]
    assert (call.arg("iam_name"), call.arg("policy_name")) == ("new-db", "restore")


def test_tidying_removes_only_the_working_files():
    removed = [call.arg("path") for call in run("tidy").calls]

    assert removed == ["/var/lib/primacy-restore", f"{DATA_DIR}.restoring"]
