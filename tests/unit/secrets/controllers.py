"""Controllers with a secrets directory each, on the lab's API."""

from __future__ import annotations

import json
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
from tests.unit.ec2_lab.api_lab import Lab

from primacy.controller.secret_store import Refused, directory
from primacy.controller.secret_store.__main__ import run
from primacy.controller.secret_store.account import Account
from primacy.controller.secret_store.working_copy import opened

SECRET = "primacy/main/controller"
FIRST = {"ca.key": "key", "ca.crt": "authority\n", "passwords/app": "one\n", "ssh/id_ed25519": "ssh"}
APP = {"name": "app", "password_file": "app", "dbname": "shop"}


@dataclass
class Session:
    """Stands in for boto3's, with the lab's clients."""

    lab: Lab
    region_name: str = "eu-central-1"
    clients: dict[str, Any] = field(default_factory=dict)

    def client(self, service: str, **_: object) -> Any:
        if service not in self.clients:
            self.clients[service] = self.lab.client(service)
        return self.clients[service]


class Controller:
    def __init__(self, lab: Lab, root: Path) -> None:
        self.root, self.session = root, Session(lab)
        self.manager = self.session.client("secretsmanager")

    def write(self, files: dict[str, str]) -> None:
        for name, text in files.items():
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).write_text(text)

    def files(self) -> dict[str, str]:
        return {n: e.content.decode() for n, e in directory.read(self.root).items() if e.content is not None}

    def step(self, name: str, *roles: dict[str, Any], dry: bool = False, **more: str) -> bool:
        wish = {"dry": dry, "checks_permissions": False, "roles": roles, **more}
        with opened(Account(self.session, "main"), self.root) as copy:
            return run(name, copy, wish | {"endpoints": [{"vip": "172.16.52.1", "port": 5432}]})

    def refusal(self, name: str, *roles: dict[str, Any]) -> str:
        with pytest.raises(Refused) as refused:
            self.step(name, *roles)
        return refused.value.name

    def login(self, role: str, stage: str = "AWSCURRENT") -> Any:
        told = self.manager.get_secret_value(SecretId=f"primacy/main/roles/{role}", VersionStage=stage)
        return json.loads(told["SecretString"])

    def once(self, event: str, action: Any) -> None:
        """Run `action` at the next event of botocore, such as before-call.*.PutSecretValue."""

        def handler(**_: object) -> None:
            self.manager.meta.events.unregister(event, handler)
            action()

        self.manager.meta.events.register(event, handler)


def launch(lab: Lab) -> str:
    """Give the cluster an instance."""
    instance, _ = lab.run("db1")
    lab.client("ec2").create_tags(Resources=[instance], Tags=[{"Key": "primacy:cluster", "Value": "main"}])
    return instance
