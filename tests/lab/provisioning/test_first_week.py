"""From an installed package and an empty account to a production cluster that pages, and back.

It follows the first-cluster guide under the manual's IAM policies. The lab adds only its own connection
settings, as one more file in group_vars. The tests run in order.
"""

from __future__ import annotations

import json
import re
import shutil
from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any

import pytest

from rehearsal.aws import client
from rehearsal.cluster import Cluster
from rehearsal.lab import Lab
from tests.contract.provisioning.account import Account
from tests.contract.provisioning.newcomer import created, planned
from tests.lab.labs import LAB, fresh_lab
from tests.lab.pager import Pager
from tests.lab.provisioning.laptop import Laptop
from tests.support.installed import ROOT

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]

SOON_S = 300.0
APPLY_LINES_MAX = 46


def plan(laptop: Laptop, status: int) -> dict[str, Any]:
    return dict(json.loads(laptop.primacy("plan", "--json", "--exit-code", status=status)))


@pytest.fixture(scope="module")
def built(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SimpleNamespace]:
    with fresh_lab(LAB) as lab:
        laptop, pager = Laptop(lab, tmp_path_factory.mktemp("laptop")), Pager(lab)
        laptop.install()
        account = Account(SimpleNamespace(client=lambda service, region: client(Lab(LAB, region), service)))
        small = ("--instance-type=t3.small", "--storage-gib=8GB")
        laptop.run("primacy", "init", "shop", f"--alerts={pager.arn}", *small)
        variables = laptop.home / "inventory/shop/group_vars/all"
        shutil.copyfile(ROOT / "inventory/lab/group_vars/all/connection.yml", variables / "lab.yml")
        laptop.assume_role_with_the_manuals_policies()

        first_plan = plan(laptop, 3)
        confirmed = ("-i", "inventory/shop", "-e", "verify_account_confirm=yes")
        laptop.run("ansible-playbook", "primacy.primacy.verify_account", *confirmed)

        before = account.snapshot()
        laptop.primacy("apply")
        made = created(before, account.snapshot())
        output = laptop.output[-1]
        yield SimpleNamespace(lab=lab, laptop=laptop, pager=pager, plan=first_plan, output=output, made=made)


def test_the_plan_lists_what_is_created_and_a_second_plan_is_empty(built: SimpleNamespace) -> None:
    assert planned(built.plan) == built.made

    second = plan(built.laptop, 0)

    assert (second["state"], second["changes"], second["effects"]) == ("running", [], [])


def test_the_closing_message_has_a_connection_string_that_works(built: SimpleNamespace) -> None:
    closing = built.output
    uri = closing.partition("writer: ")[2].split()[0]
    on_node = uri.replace(f"{built.lab.secrets.resolve()}/ca.crt", "/etc/primacy/tls/ca.crt")
    password = (built.lab.secrets / "passwords/app").read_text().strip()

    query = ("psql", on_node, "-XAtc", "select current_user, pg_is_in_recovery()")
    answer = built.lab.execute(Cluster(built.lab).successor(), "env", f"PGPASSWORD={password}", *query)

    assert answer.strip() == "app|f"
    assert closing.count("UNPROTECTED") == 2, "only the scheduler and a copy of the backups are missing"


def test_apply_fits_on_a_screen(built: SimpleNamespace) -> None:
    assert len(built.output.splitlines()) <= APPLY_LINES_MAX


def test_a_plan_tells_a_reload_from_a_restart(built: SimpleNamespace) -> None:
    file = built.laptop.home / "inventory/shop/group_vars/all/tuning.yml"
    file.write_text(
        "postgresql_settings: {work_mem: 9MB, max_files_per_process: 900}\nprimacy_profile: fast\n"
    )
    try:
        effects = {one["name"]: one["text"] for one in plan(built.laptop, 4)["effects"]}
    finally:
        file.unlink()

    assert effects.keys() >= {"agent", "reload", "restart"}
    assert effects["restart"].endswith(": max_files_per_process.")


def test_a_power_loss_drill_loses_nothing_and_pages(built: SimpleNamespace) -> None:
    primary = Cluster(built.lab).primary()

    report = json.loads(built.laptop.primacy("drill", "power-loss", "--yes", "--json"))

    assert (report["result"], report["lost_rows"], report["old_primary"]) == ("passed", 0, primary)
    built.pager.wait_for(state="primary-changed", old=primary)


def test_the_loss_of_all_nodes_pages(built: SimpleNamespace) -> None:
    nodes = built.lab.running("db")

    for node in nodes:
        built.lab.fault("crash", node)
    built.pager.wait_for(AlarmName="primacy-shop-all-nodes-silent", NewStateValue="ALARM")

    for node in nodes:
        built.lab.fault("start", node)
    Cluster(built.lab).wait_until_healthy(len(nodes))


def test_teardown_deletes_the_instances_once_their_protection_is_lifted(built: SimpleNamespace) -> None:
    built.laptop.primacy("teardown", "--confirm=shop", status=1)
    assert len(built.lab.running("db")) == 3

    settings = built.laptop.home / "inventory/shop/group_vars/all/cluster.yml"
    settings.write_text(
        settings.read_text().replace("deletion_protection: true", "deletion_protection: false")
    )
    built.laptop.primacy("apply")
    built.laptop.primacy("teardown", "--confirm=shop")

    reservations = client(built.lab).describe_instances()["Reservations"]
    assert {one["State"]["Name"] for found in reservations for one in found["Instances"]} == {"terminated"}
    assert "shop-db" not in {role["RoleName"] for role in client(built.lab, "iam").list_roles()["Roles"]}


def test_ansible_has_warned_of_nothing(built: SimpleNamespace) -> None:
    logs = [log.read_text() for log in built.laptop.home.glob("state/primacy/*.log")]
    lines = "\n".join([*logs, *built.laptop.output]).splitlines()

    assert logs
    assert [
        line for line in lines if re.search(r"WARNING\]|DeprecationWarning|CollectionDiffers", line)
    ] == []
