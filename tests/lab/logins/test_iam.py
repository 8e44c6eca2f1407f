"""IAM logins on a running cluster. The application host asks STS with its instance's role."""

from __future__ import annotations

import json
import re
import subprocess
import sys
import textwrap
import time
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from ec2_lab.api import ACCOUNT, REGION
from ec2_lab.api.web_identity import CONTROLLER
from ec2_lab.model import API_ADDRESS
from primacy.controller.verify_account.iam_tokens import AUDIENCE, MAY_ASK
from rehearsal.aws import client
from rehearsal.cluster import ROOT, Cluster
from rehearsal.scenarios.steps import give_power_back
from rehearsal.waiting import wait_for
from tests.lab.conftest import SPEC

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

SOON_S = 120.0
UNIT = "failover-iam-login"
APPLICATION = f"arn:aws:iam::{ACCOUNT}:role/shop/orders"
ROLES = [{"name": "app", "password_file": "app"}]
ROLES += [{"name": name, "attributes": "LOGIN"} for name in ("orders", "analyst")]
LOGINS = [
    {"role": "orders", "principals": [APPLICATION], "databases": ["app"]},
    {"role": "analyst", "principals": [CONTROLLER]},
]
PYTHON = (
    "env",
    f"AWS_ENDPOINT_URL=http://{API_ADDRESS}",
    f"AWS_DEFAULT_REGION={REGION}",
    "/opt/app/bin/python",
)
LOG_IN = """
import sys, psycopg
try:
    with psycopg.connect(sys.argv[1], password=sys.argv[2], connect_timeout=20) as session:
        print(session.execute("select current_user").fetchone()[0])
except psycopg.OperationalError as error:
    print(error)
"""


@dataclass
class Shop:
    """The cluster with IAM logins, and every token that the tests used."""

    cluster: Cluster
    epochs: tuple[int, int] = (0, 0)  # before and after site.yml
    tokens: list[str] = field(default_factory=list)

    def play(self, playbook: str, log: Path, logins: object) -> dict[str, int]:
        given = json.dumps({"postgresql_roles": ROLES, "postgresql_iam_logins": logins})
        return self.cluster.play(playbook, SPEC, print, log, "-e", given)

    def token(self, *words: str) -> str:
        """Run `primacy token` as the controller's user."""
        command = (Path(sys.executable).parent / "primacy", "-i", self.cluster.inventory, "token", *words)
        printed = subprocess.check_output(command, cwd=ROOT, env=self.cluster.lab.environment(), text=True)
        self.tokens.append(printed.strip())
        return self.tokens[-1]

    def on_app(self, *argv: str) -> str:
        return self.cluster.lab.execute(self.cluster.app, *argv, timeout_s=300).strip()

    def log_in(self, user: str, password: str, service: str = "writer", database: str = "app") -> str:
        """Return the session's role, or the error."""
        return self.on_app(
            "python3", "-c", LOG_IN, f"service={service} user={user} dbname={database}", password
        )

    def run_the_manuals_example(self) -> str:
        """Log in with the manual's psycopg code, and return its token."""
        page = (ROOT / "docs/how-to/iam-logins.md").read_text()
        code = textwrap.dedent(re.findall(r"^    import time\n.*?(?=^#)", page, re.M | re.S)[0])
        code = code.replace("primacy:shop:", "primacy:primacy:")
        self.tokens.append(
            self.on_app(*PYTHON, "-c", code + "connect('service=writer').close(); print(token)")
        )
        return self.tokens[-1]


def give_the_application_a_role(shop: Shop) -> None:
    iam = client(shop.cluster.lab, "iam")
    trust = (ROOT / "roles/provision/files/assume-role.json").read_text()
    policy = json.dumps({"Version": "2012-10-17", "Statement": [MAY_ASK]})
    iam.create_role(RoleName="orders", Path="/shop/", AssumeRolePolicyDocument=trust)
    iam.put_role_policy(
        RoleName="orders",
        PolicyName="login",
        PolicyDocument=policy.replace(AUDIENCE, "primacy:primacy:orders"),
    )
    iam.create_instance_profile(InstanceProfileName="orders")
    iam.add_role_to_instance_profile(InstanceProfileName="orders", RoleName="orders")
    client(shop.cluster.lab, "ec2").associate_iam_instance_profile(
        InstanceId=shop.cluster.lab.instance_id(shop.cluster.app), IamInstanceProfile={"Name": "orders"}
    )
    shop.on_app("apt-get", "install", "-y", "--no-install-recommends", "python3-venv")
    shop.on_app("python3", "-m", "venv", "--system-site-packages", "/opt/app")
    shop.on_app("/opt/app/bin/pip", "install", "--no-index", "--find-links", "/srv/mirror/wheels", "boto3")


@pytest.fixture(scope="module")
def shop(cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Shop:
    made = Shop(cluster)
    client(made.cluster.lab, "iam").enable_outbound_web_identity_federation()
    give_the_application_a_role(made)
    before = cluster.wait_until_healthy(SPEC.nodes)["epoch"]
    made.play("site.yml", tmp_path_factory.mktemp("iam") / "site.log", LOGINS)
    made.epochs = before, cluster.wait_until_healthy(SPEC.nodes)["epoch"]
    return made


def test_enabling_iam_logins_causes_no_failover(shop: Shop) -> None:
    assert shop.epochs[0] == shop.epochs[1]


def test_an_application_and_an_operator_log_in_directly_but_not_through_the_pooler(shop: Shop) -> None:
    for role, token in (("orders", shop.run_the_manuals_example()), ("analyst", shop.token("analyst"))):
        assert [shop.log_in(role, token, service) for service in ("writer", "reader")] == [role, role]
        assert "pool_hba.conf" in shop.log_in(role, token, "pool")


def test_bad_tokens_are_refused_and_postgresql_logs_why(shop: Shop) -> None:
    since, good = time.time(), shop.run_the_manuals_example()
    others = shop.token("orders", "--cluster", "primacy", "--region", REGION)
    bad = [
        (others, "principal is not listed"),
        (shop.token("analyst", "--cluster", "primacy", "--region", REGION), "audience is not"),
        (shop.token("orders", "--cluster", "other", "--region", REGION), "audience is not"),
        (f"{good.rpartition('.')[0]}.{others.rpartition('.')[2]}", "signature is invalid"),
        ("old", "not a token"),
    ]
    shop.cluster.change("alter role orders password 'old'")

    for password, _ in bad:
        assert "LDAP authentication failed" in shop.log_in("orders", password)
    assert "pg_hba.conf rejects" in shop.log_in("orders", good, database="postgres")

    def logged() -> list[str]:
        journal = shop.cluster.journal(shop.cluster.primary(), since, "primacy-postgresql")
        return re.findall("LDAP diagnostics: (.*)", journal)

    wait_for("PostgreSQL's log", lambda: len(logged()) == len(bad), SOON_S)
    assert all(reason in line for (_, reason), line in zip(bad, logged(), strict=True))


def test_a_hung_verifier_costs_only_iam_logins_until_systemd_replaces_it(shop: Shop) -> None:
    token, before = shop.run_the_manuals_example(), shop.cluster.wait_until_healthy(SPEC.nodes)

    shop.cluster.lab.execute(before["holder"], "systemctl", "kill", "--signal=STOP", UNIT)

    assert "LDAP authentication failed" in shop.log_in("orders", token)
    assert shop.on_app("psql", "service=writer connect_timeout=20", "-XAtc", "select 1") == "1"
    wait_for("the new verifier", lambda: shop.log_in("orders", token) == "orders", SOON_S, every_s=2)
    assert shop.cluster.wait_until_healthy(SPEC.nodes)["epoch"] == before["epoch"]


def test_a_token_works_after_a_failover_and_while_aws_is_unreachable(shop: Shop) -> None:
    cluster, token = shop.cluster, shop.run_the_manuals_example()
    victim = cluster.primary()

    cluster.lab.fault("crash", victim)
    wait_for(
        "a login to the new primary", lambda: shop.log_in("orders", token) == "orders", SOON_S, every_s=1
    )
    assert cluster.primary() != victim

    since = give_power_back(cluster.lab, victim)
    cluster.wait_until_healthy(SPEC.nodes)
    cluster.switch_over(victim)
    cluster.wait_until_healthy(SPEC.nodes)
    cluster.lab.fault("api", "down")
    try:
        cluster.lab.execute(victim, "systemctl", "restart", UNIT)
        wait_for(
            "a failed download", lambda: "keys_not_refreshed" in cluster.journal(victim, since, UNIT), SOON_S
        )
        assert shop.log_in("orders", token) == "orders"
    finally:
        cluster.lab.fault("api", "up")


def test_the_journals_name_the_principal_and_hold_no_token(shop: Shop) -> None:
    shop.run_the_manuals_example()

    journals = "".join(
        shop.cluster.lab.execute(node, "journalctl", "--all", "-o", "cat", timeout_s=SOON_S)
        for node in shop.cluster.nodes()
    )

    assert f"event=login_accepted role=orders sub={APPLICATION} jti=" in journals
    assert [part for token in shop.tokens for part in token.split(".") if part[:40] in journals] == []


def test_a_second_run_changes_nothing_and_one_without_logins_removes_the_verifier(
    shop: Shop, tmp_path: Path
) -> None:
    shop.cluster.wait_until_healthy(SPEC.nodes)

    assert shop.play("upgrade_agent.yml", tmp_path / "again.log", LOGINS)["changed"] == 0
    shop.play("upgrade_agent.yml", tmp_path / "off.log", [])

    for node in shop.cluster.nodes():
        assert shop.cluster.lab.execute(node, "find", "/etc", "/var/lib", "-name", f"{UNIT}*") == ""
        assert shop.cluster.lab.execute(node, "ss", "-Hltn", "sport = :390") == ""
