"""A new user's controller: the package and the collection from a Git URL, and nothing of the checkout.

PRIMACY_TEST_PYTHON names another interpreter. It gets the newest dependencies that the bounds allow, in place
of those of requirements.lock.
"""

import os
import shutil
import subprocess
import sys
from dataclasses import dataclass, field
from pathlib import Path

from rehearsal.aws import client
from rehearsal.lab import Lab
from tests.contract.provisioning.policy_recipe import AWS_CLI, RECIPE, ROLE
from tests.lab.labs import LOGS
from tests.support import installed
from tests.support.installed import ROOT
from tests.unit.ec2_lab.test_api_endpoints import DOCUMENT

RUN_S = 3600.0


@dataclass
class Laptop:
    lab: Lab
    home: Path
    credentials: dict[str, str] = field(default_factory=dict)  # at first the administrator's apply
    output: list[str] = field(default_factory=list)  # of each command, with its standard error

    def install(self):
        repository = installed.repository(self.home.with_name("git"))
        url = f"git+file://localhost{repository}"
        python = os.environ.get("PRIMACY_TEST_PYTHON")
        pins = () if python else ("--constraint", ROOT / "requirements.lock")

        installed.run("uv", "venv", "--quiet", "--python", python or sys.executable, "venv", cwd=self.home)
        package = f"primacy[controller,lab] @ {url}"
        installed.run("uv", "pip", "install", "-q", "--python=venv/bin/python", *pins, package, cwd=self.home)
        self.run("ansible-galaxy", "collection", "install", "--no-deps", url)
        shutil.rmtree(repository)

    def assume_role_with_the_manuals_policies(self):
        aws = self.home / "venv/bin/aws"
        aws.write_text(f"#!{self.home}/venv/bin/python{AWS_CLI}")
        aws.chmod(0o755)
        role = client(self.lab, "iam").create_role(RoleName=ROLE, AssumeRolePolicyDocument=DOCUMENT)["Role"]

        self.run("sh", "-ec", RECIPE)

        session = client(self.lab, "sts").assume_role(RoleArn=role["Arn"], RoleSessionName="person")
        self.credentials = {
            "AWS_ACCESS_KEY_ID": session["Credentials"]["AccessKeyId"],
            "AWS_SECRET_ACCESS_KEY": session["Credentials"]["SecretAccessKey"],
            "AWS_SESSION_TOKEN": session["Credentials"]["SessionToken"],
        }

    def run(self, *words, status=0):
        """Run a command, and return its standard output."""
        inherited = self.lab.environment()
        env = {name: value for name, value in inherited.items() if not name.startswith("ANSIBLE_")}
        env |= self.credentials | {
            "PATH": f"{self.home}/venv/bin:/usr/sbin:/usr/bin:/sbin:/bin",
            "ANSIBLE_COLLECTIONS_PATH": str(self.home / "collections"),
            "XDG_STATE_HOME": str(self.home / "state"),
            "XDG_CACHE_HOME": str(self.home / "cache"),
        }
        done = subprocess.run(
            words, cwd=self.home, env=env, input="", capture_output=True, text=True, timeout=RUN_S
        )

        self.output.append(done.stderr + done.stdout)
        with (LOGS / "first-week.log").open("a") as log:
            print("$", *words, f"\n{self.output[-1]}", file=log)
        assert done.returncode == status, (words, done.stdout[-4000:], done.stderr[-4000:])
        return done.stdout

    def primacy(self, *words, status=0):
        return self.run("primacy", *words, "-i", "inventory/shop", status=status)
