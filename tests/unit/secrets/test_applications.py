"""Each application reads its own login, and no other secret."""

from __future__ import annotations

import json
from typing import Any

import pytest
from tests.unit.ec2_lab.api_lab import Lab
from tests.unit.ec2_lab.test_api_monitoring import code
from tests.unit.ec2_lab.test_api_rights import Node, allow
from tests.unit.secrets.controllers import APP, SECRET, Controller

from primacy.controller.secret_store import applications
from primacy.controller.secret_store.account import Account
from primacy.node.rotation import secret
from primacy_base.common.errors import Failure
from primacy_base.inventory import Refused, hba, roles, rotation, secret_store

VIP = "172.16.52.1"
NAME = "shop.db.internal"
OF_APP = "primacy/main/roles/app"
POLICY = "arn:aws:iam::123456789012:policy/primacy/main/primacy-main.app"
WITH_A_PARAMETER, ROTATING = APP | {"has_parameter": True}, APP | {"rotates": True}


def rotate(controller: Controller, username: str, stage: str = "AWSCURRENT") -> None:
    login = controller.login("app") | {"username": username, "password": username[::-1], "rotated_at": "then"}
    controller.manager.put_secret_value(
        SecretId=OF_APP, SecretString=json.dumps(login), VersionStages=[stage]
    )


def test_secret_and_parameter_have_the_shape_of_rds_and_follow_the_directory(
    lab: Lab, first: Controller
) -> None:
    assert [first.step("publish", WITH_A_PARAMETER) for _ in range(2)] == [True, False]
    first.write({"passwords/app": "two\n", "ca.crt": "x" * 5000})
    assert first.step("publish", WITH_A_PARAMETER)

    where = {"engine": "postgres", "host": "172.16.52.1", "dns_name": "", "port": 5432, "dbname": "shop"}
    assert first.login("app") == where | {"username": "app", "password": "two", "ca": "x" * 5000}
    parameter = lab.client("ssm").get_parameter(Name=f"/{OF_APP}", WithDecryption=True)["Parameter"]
    assert (parameter["Type"], json.loads(parameter["Value"])) == ("SecureString", first.login("app"))


def test_check_mode_says_whether_a_login_is_outdated_and_leaves_it(first: Controller) -> None:
    def is_outdated() -> bool:
        return first.step("publish", WITH_A_PARAMETER, dry=True)

    assert is_outdated()
    assert first.step("publish", WITH_A_PARAMETER)
    assert not is_outdated()
    first.write({"passwords/app": "two\n"})
    assert is_outdated()
    assert first.login("app")["password"] != "two"


def test_the_policy_allows_only_the_roles_own_secret_and_parameter(lab: Lab, first: Controller) -> None:
    first.step("publish", WITH_A_PARAMETER, WITH_A_PARAMETER | {"name": "app-report"})
    node = Node(lab)
    node.iam.attach_role_policy(RoleName="node", PolicyArn=POLICY)
    get, parameter = node.client("secretsmanager").get_secret_value, node.client("ssm").get_parameter
    names, denied = (OF_APP, f"{OF_APP}-report", SECRET), "AccessDeniedException"

    assert [code(get, SecretId=name) for name in names] == ["", denied, denied]
    assert [code(parameter, Name=f"/{name}", WithDecryption=True) for name in names[:2]] == ["", denied]
    node.may(allow("secretsmanager:*"))
    assert code(get, SecretId=SECRET) == denied  # by the key


def test_a_parameter_that_is_no_longer_wanted_is_deleted(lab: Lab, first: Controller) -> None:
    for role in (WITH_A_PARAMETER, APP) * 3:  # more versions than a policy may have
        assert first.step("publish", role)

    assert code(lab.client("ssm").get_parameter, Name=f"/{OF_APP}") == "ParameterNotFound"


def test_moving_back_deletes_all_but_an_attached_policy(lab: Lab, first: Controller) -> None:
    first.step("publish", WITH_A_PARAMETER, APP | {"name": "web"})
    first.manager.create_secret(Name="primacy/main-2/roles/app", SecretString="theirs")
    Node(lab).iam.attach_role_policy(RoleName="node", PolicyArn=POLICY)

    first.step("move-out", WITH_A_PARAMETER)

    assert [one["Name"] for one in first.manager.list_secrets()["SecretList"]] == ["primacy/main-2/roles/app"]
    assert [one["Arn"] for one in lab.client("iam").list_policies(Scope="Local")["Policies"]] == [POLICY]
    assert code(lab.client("ssm").get_parameter, Name=f"/{OF_APP}") == "ParameterNotFound"


def test_a_rotating_role_gets_a_new_authority_and_keeps_both_logins(first: Controller) -> None:
    first.step("publish", ROTATING)
    for username in ("app_a", "app_b"):
        rotate(first, username)
    before = first.login("app")
    assert not first.step("publish", ROTATING)
    first.write({"ca.crt": "bundle"})

    assert first.step("publish", ROTATING)

    assert first.login("app") == before | {"ca": "bundle"}
    assert first.login("app", "AWSPREVIOUS")["username"] == "app_a"


def test_a_rotation_is_never_overwritten_or_left_behind(first: Controller) -> None:
    first.step("publish", ROTATING)
    first.write({"ca.crt": "bundle"})
    first.once("before-call.*.UpdateSecretVersionStage", lambda: rotate(first, "app_a"))
    assert (first.refusal("publish", ROTATING), first.login("app")["username"]) == (
        "SecretChangedMeanwhile",
        "app_a",
    )

    rotate(first, "app_b", "AWSPENDING")
    assert first.refusal("publish", ROTATING) == "RotationUnfinished"
    assert [first.refusal("move-out", role) for role in (ROTATING, APP)] == ["RoleRotates"] * 2


@pytest.mark.parametrize(
    ("role", "more", "error"),
    [
        ({"name": "my app"}, {}, "RoleRefused"),
        ({"rotate_days": 7}, {"primacy_secrets_parameters": ["app"]}, "ParameterRefused"),
        ({}, {"primacy_secrets_parameters": ["other"]}, "ParameterRefused"),
        ({}, {"primacy_secrets_parameters": ["app"], "primacy_secrets": "directory"}, "ParameterRefused"),
    ],
)
def test_a_role_that_cannot_be_published_is_refused(
    role: dict[str, Any], more: dict[str, Any], error: str
) -> None:
    declared = [{"name": "app", "password_file": "app"} | role]

    with pytest.raises(Refused, match=error):
        secret_store.check({"primacy_secrets": "secrets-manager", "postgresql_roles": declared} | more)


def test_roles_with_a_password_are_published_with_the_database_that_they_own() -> None:
    declared = [{"name": "a", "password_file": "a"}, {"name": "group"}, {"name": "b", "password_file": "b"}]

    found = secret_store.published(declared, [{"name": "of_b", "owner": "b"}], "app", [])

    assert [(role["name"], role["dbname"]) for role in found] == [("a", "app"), ("b", "of_b")]


def test_the_host_is_the_writers_dns_name_if_it_has_one(lab: Lab, first: Controller) -> None:
    first.step("publish", ROTATING)
    rotate(first, "app_a")

    assert first.step("publish", ROTATING, writer_name="shop.db.internal")

    assert [first.login("app")[key] for key in ("host", "username")] == ["shop.db.internal", "app_a"]


def test_the_host_is_the_writers_load_balancer_unless_it_has_a_dns_name(lab: Lab, first: Controller) -> None:
    hosts = []
    for more in ({}, {"writer_name": "shop.db.internal"}):
        first.step("publish", APP, writer_balancer="writer-shop.elb.example", **more)
        hosts.append(first.login("app")["host"])

    assert hosts == ["writer-shop.elb.example", "shop.db.internal"]


def as_released(controller: Controller, role: str, host: str) -> None:
    """Rewrite a secret as 0.1.2 and 0.2.0 wrote it."""
    login = controller.login(role) | {"host": host}
    del login["dns_name"]
    controller.manager.put_secret_value(SecretId=f"primacy/main/roles/{role}", SecretString=json.dumps(login))


@pytest.mark.parametrize(
    ("published", "choice", "host"),
    [(VIP, "", VIP), (NAME, "", NAME), (VIP, "name", NAME), (NAME, "vip", VIP)],
)
def test_a_released_secret_keeps_its_host_until_the_inventory_chooses(
    first: Controller, published: str, choice: str, host: str
) -> None:
    first.step("publish", ROTATING)
    as_released(first, "app", published)
    new_role = APP | {"name": "web"}

    first.step("publish", ROTATING, writer_name=NAME, host_choice=choice)
    first.step("publish", ROTATING, new_role, writer_name=NAME, host_choice=choice)

    for role in ("app", "web"):
        assert (first.login(role)["host"], first.login(role)["dns_name"]) == (host, NAME)


def test_a_kept_host_outlasts_the_nodes_rotation(first: Controller) -> None:
    first.step("publish", ROTATING)
    as_released(first, "app", VIP)
    first.step("publish", ROTATING, writer_name=NAME)

    on_node = secret.Secret(first.manager, OF_APP)
    current = on_node.read()[secret.CURRENT]
    on_node.publish(on_node.stage(current, "app_a", "new", now=1e9), current)

    assert not first.step("publish", ROTATING, writer_name=NAME)
    assert [first.login("app")[key] for key in ("username", "host", "dns_name")] == ["app_a", VIP, NAME]


def checked(controller: Controller, **keys: Any) -> bool | str:
    """Check `app` with these keys as roles/cluster_secrets does, and return the answer or the error."""
    declared = [{"name": "app", "password_file": "app", **keys}]
    without_login = [role["name"] for role in roles.declared(declared) if not role["flags"]["LOGIN"]]
    published = [applications.Role(**role) for role in secret_store.published(declared, [], "shop", [])]
    try:
        return applications.check(Account(controller.session, "main"), published, without_login) == ["app"]
    except Failure as failure:
        return failure.name


def test_no_inventory_may_disable_the_login_in_the_secret(first: Controller) -> None:
    closed = {"attributes": "NOLOGIN"}
    inventories: list[dict[str, Any]] = [{"rotate_days": 30, **closed}, {"rotate_days": 0}, {}, closed]
    assert [checked(first, **keys) for keys in inventories] == [False] * 4
    first.step("publish", ROTATING)
    assert [checked(first, **keys) for keys in inventories] == ["LoginInUse", False, False, False]

    rotate(first, "app_a")
    assert [checked(first, **keys) for keys in inventories] == [False, True, True, "LoginInUse"]

    first.step("publish", APP)
    assert (first.login("app")["username"], checked(first)) == ("app", False)


@pytest.mark.parametrize("days", [0, "0"])
def test_zero_days_publish_the_role_itself_and_keep_its_login_roles(days: object) -> None:
    role = {"name": "app", "password_file": "app", "rotate_days": days}
    entry = {"database": "all", "user": "app", "address": "10.0.0.0/8", "method": "reject"}

    assert rotation.rotated([role]) == []
    assert not secret_store.published([role], [], "shop", [])[0]["rotates"]
    assert roles.declared([role])[0]["logins"] == ["app_a", "app_b"]
    assert len(hba.with_logins([entry], [role])[0]["user"]) == 3
    with pytest.raises(Refused, match="RotationRefused"):
        roles.declared([role | {"attributes": "NOLOGIN"}])


@pytest.mark.parametrize("server", [{"locked_out": ["app"]}, {"has_passwords": False}])
def test_a_login_that_the_server_may_refuse_never_replaces_the_published_one(
    first: Controller, server: dict[str, Any]
) -> None:
    first.step("publish", ROTATING)
    rotate(first, "app_a")
    before = first.login("app")
    first.write({"passwords/app": "two\n", "ca.crt": "bundle"})

    first.step("publish", APP, **server)

    assert first.login("app") == {key: before[key] for key in before.keys() - {"rotated_at"}} | {
        "ca": "bundle"
    }


def test_a_role_that_cannot_log_in_gets_no_secret(first: Controller) -> None:
    locked_out: Any = ["app"]
    first.step("publish", APP, locked_out=locked_out)

    assert code(first.manager.get_secret_value, SecretId=OF_APP) == "ResourceNotFoundException"
