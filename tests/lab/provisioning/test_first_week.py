"""From an installed package and an empty account to a production cluster that pages, with no file edited.

The lab adds only its own connection settings, as one more file in group_vars.
"""

from __future__ import annotations

import json
import shutil
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from rehearsal.aws import client
from rehearsal.cluster import Cluster
from rehearsal.lab import Lab
from rehearsal.waiting import wait_for
from tests.contract.provisioning.account import Account
from tests.contract.provisioning.newcomer import created, planned
from tests.lab.labs import LAB, LOGS, fresh_lab
from tests.support import installed
from tests.support.installed import ROOT

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]

SOON_S, RUN_S = 300.0, 3600.0
SITE = ("primacy", "apply", "-i", "inventory/shop")


@dataclass
class Laptop:
    """Has the package and the collection, and nothing of the checkout."""

    lab: Lab
    home: Path

    def install(self) -> None:
        repository = installed.repository(self.home.with_name("git"))
        installed.collection(installed.tarball(repository, self.home), self.home / "collections")
        installed.run("uv", "venv", "--quiet", "venv", cwd=self.home)
        pinned = ("--python", "venv/bin/python", "--constraint", ROOT / "requirements.lock")
        installed.run("uv", "pip", "install", "-q", *pinned, f"{repository}[controller,lab]", cwd=self.home)
        shutil.rmtree(repository)

    def run(self, program: str, *words: str, status: int = 0) -> str:
        kept = {
            name: value for name, value in self.lab.environment().items() if not name.startswith("ANSIBLE_")
        }
        own = {
            "PATH": f"{self.home}/venv/bin:/usr/sbin:/usr/bin:/sbin:/bin",
            "ANSIBLE_COLLECTIONS_PATH": str(self.home / "collections"),
            "XDG_STATE_HOME": str(self.home / "state"),
            "XDG_CACHE_HOME": str(self.home / "cache"),
        }
        done = subprocess.run(
            [self.home / "venv/bin" / program, *words],
            cwd=self.home,
            env=kept | own,
            input="",
            capture_output=True,
            text=True,
            timeout=RUN_S,
        )
        with (LOGS / "first-week.log").open("a") as log:
            print(program, *words, done.stderr, done.stdout, sep="\n", file=log)
        assert done.returncode == status, (words, done.stdout[-4000:], done.stderr[-4000:])
        return done.stdout

    def plan(self, status: int) -> dict[str, Any]:
        words = ("-i", "inventory/shop", "plan", "--json", "--exit-code")
        return dict(json.loads(self.run("primacy", *words, status=status)))


class Pager:
    def __init__(self, lab: Lab) -> None:
        self._sqs, self._pages = client(lab, "sqs"), list[dict[str, Any]]()
        self._queue = {"QueueUrl": self._sqs.create_queue(QueueName="pager")["QueueUrl"]}
        found = self._sqs.get_queue_attributes(**self._queue, AttributeNames=["QueueArn"])
        self.arn = found["Attributes"]["QueueArn"]

    def wait_for(self, **fields: object) -> None:
        def has_arrived() -> bool:
            for one in self._sqs.receive_message(**self._queue, MaxNumberOfMessages=10).get("Messages", []):
                self._pages.append(json.loads(json.loads(one["Body"])["Message"]))
                self._sqs.delete_message(**self._queue, ReceiptHandle=one["ReceiptHandle"])
            return any(fields.items() <= page.items() for page in self._pages)

        wait_for(f"a page with {fields}", has_arrived, SOON_S, every_s=2)


@pytest.fixture(scope="module")
def built(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SimpleNamespace]:
    with fresh_lab(LAB) as lab:
        laptop, pager = Laptop(lab, tmp_path_factory.mktemp("laptop")), Pager(lab)
        laptop.install()
        account = Account(SimpleNamespace(client=lambda service, region: client(Lab(LAB, region), service)))
        before = account.snapshot()
        small = ("--instance-type=t3.small", "--storage-gib=8")
        laptop.run("primacy", "init", "shop", f"--alerts={pager.arn}", *small)
        variables = laptop.home / "inventory/shop/group_vars/all"
        shutil.copyfile(ROOT / "inventory/lab/group_vars/all/connection.yml", variables / "lab.yml")
        plan = laptop.plan(3)
        output = laptop.run(*SITE)
        made = created(before, account.snapshot())
        yield SimpleNamespace(lab=lab, laptop=laptop, pager=pager, plan=plan, output=output, made=made)


def test_the_plan_lists_what_is_created_and_a_second_plan_is_empty(built: SimpleNamespace) -> None:
    assert planned(built.plan) == built.made

    second = built.laptop.plan(0)

    assert (second["state"], second["changes"], second["effects"]) == ("running", [], [])


def test_the_closing_message_has_a_connection_string_that_works(built: SimpleNamespace) -> None:
    closing = built.output
    uri = closing.partition("writer: ")[2].split()[0]
    on_node = uri.replace(f"{built.lab.secrets.resolve()}/ca.crt", "/etc/primacy/tls/ca.crt")
    password = (built.lab.secrets / "passwords/app").read_text().strip()

    query = ("psql", on_node, "-XAtc", "select current_user, pg_is_in_recovery()")
    answer = built.lab.execute(Cluster(built.lab).successor(), "env", f"PGPASSWORD={password}", *query)

    assert (answer.strip(), "UNPROTECTED" in closing) == ("app|f", False)


def test_ansible_warns_of_nothing(built: SimpleNamespace) -> None:
    (log,) = built.laptop.home.glob("state/primacy/site-*.log")

    assert [line for line in log.read_text().splitlines() if "WARNING]" in line] == []


def test_a_plan_tells_a_reload_from_a_restart(built: SimpleNamespace) -> None:
    file = built.laptop.home / "inventory/shop/group_vars/all/tuning.yml"
    file.write_text(
        "postgresql_settings: {work_mem: 9MB, max_files_per_process: 900}\nprimacy_profile: fast\n"
    )
    try:
        effects = {one["name"]: one["text"] for one in built.laptop.plan(4)["effects"]}
    finally:
        file.unlink()

    assert effects.keys() >= {"agent", "reload", "restart"}
    assert effects["restart"].endswith(": max_files_per_process.")


def test_a_power_loss_pages_and_so_does_the_loss_of_all_nodes(built: SimpleNamespace) -> None:
    primary = Cluster(built.lab).primary()

    built.lab.fault("crash", primary)
    built.pager.wait_for(state="primary-changed", old=primary)
    for node in built.lab.running("db"):
        built.lab.fault("crash", node)
    built.pager.wait_for(AlarmName="primacy-shop-all-nodes-silent", NewStateValue="ALARM")
