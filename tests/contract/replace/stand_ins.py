"""A cluster in the lab's API. Its agents are stand-ins, and its playbooks run only the program `machines`."""

import contextlib
import itertools
import json
from unittest import mock

from click.testing import CliRunner

from primacy.cli.cluster import host_program, inventory_files, operations
from primacy.cli.cluster.connection import Cluster, Result
from primacy.cli.cluster.inventory import Host
from primacy.cli.commands.replace import command
from primacy.cli.console.errors import Failure, Unreachable, reported
from primacy.cli.hosts.replacement import run
from primacy.controller import aws, machines, read_cluster, replacement
from primacy_base.common import programs
from primacy_base.common.ownership import tag_of
from tests.contract.provisioning.governed import REGION
from tests.support.agents import Agents

A, B, C = ZONES = [f"{REGION}{letter}" for letter in "abc"]


class Killed(BaseException):
    """Stands for SIGKILL: nothing handles it."""


class Shop(Cluster):
    name = "shop"

    def __init__(self, account, monkeypatch, count):
        super().__init__()
        self.account = account
        self.ec2 = account.ec2
        self.holder = "db1"
        self.mode = "quorum"
        self.dead = set()  # the instances that SSH does not reach
        self.stopped = set()  # those whose agent is stopped
        self.retired = []
        self.switchovers = 0
        self.slots = []  # logical ones, which no standby has
        self.unlogged_tables = []
        self.on_stop = list
        self.output = ""
        self.hint = ""
        self.variables = {
            "primacy_cluster": "shop",
            "primacy_region": REGION,
            "primacy_azs": ZONES,
            "primacy_node_count": count,
            "primacy_app_host": False,
            "primacy_egress": "nat-gateway",
            "primacy_instance_types": {"db": "t3.medium"},
            "primacy_data_volume_gib": 20,
        }
        self.subnets = {f"private-{A}": account.lab.subnet}
        for number, zone in enumerate((B, C), 12):
            made = self.ec2.create_subnet(
                VpcId=account.lab.vpc, CidrBlock=f"10.0.{number}.0/24", AvailabilityZone=zone
            )
            self.subnets[f"private-{zone}"] = made["Subnet"]["SubnetId"]

        monkeypatch.setattr(aws, "client", lambda *_: self.ec2)
        monkeypatch.setattr(aws, "STEP_S", 0.02)
        monkeypatch.setattr(replacement, "CHANGE_S", 2)
        monkeypatch.setattr(inventory_files, "variables", lambda *_: self.variables)
        monkeypatch.setattr(operations, "locked", lambda *_: contextlib.nullcontext())
        monkeypatch.setattr(host_program, "run", Shop.call)
        Agents.shorten_waits(monkeypatch)
        monkeypatch.setattr(
            run, "play", lambda *words: self.apply(**json.loads(words[-1])["replace_request"])
        )
        account.roles()

    def apply(self, **replacing):
        zones = ZONES[: self.variables["primacy_node_count"]]
        return self.account.machines(
            machines=[{"name": f"db{number}", "role": "db", "az": az} for number, az in enumerate(zones, 1)],
            subnets=self.subnets,
            usable_zones=ZONES,
            protects_nodes=True,
            types=self.variables["primacy_instance_types"],
            on_instance_store=self.variables.get("primacy_storage") == "instance-store",
            data_volume={"VolumeSize": self.variables["primacy_data_volume_gib"]},
            replacing=machines.Replacing(**replacing),
        )

    def replace(self, *words):
        """Return the name of the command's failure, if any."""
        done = CliRunner().invoke(command.replace, words, obj=self, standalone_mode=False)
        self.output = f"{done.output}{done.exception}"
        self.hint = getattr(done.exception, "hint", "")
        if done.exception and not isinstance(done.exception, Failure):
            raise done.exception
        return done.exception.name if done.exception else ""

    def instances(self):
        return {tag_of(one, "Name"): one for one in read_cluster.instances(self.ec2, "shop")}

    def ids(self):
        return {name: one["InstanceId"] for name, one in self.instances().items()}

    def terminate(self, name):
        instance_id = self.ids()[name]
        self.ec2.modify_instance_attribute(InstanceId=instance_id, DisableApiTermination={"Value": False})
        self.ec2.terminate_instances(InstanceIds=[instance_id])
        self.account.lab.until_state(instance_id, "terminated")

    def reload(self):
        self.listed = self.instances()

    def _hosts(self):
        return [Host(name, "db", one["InstanceId"], "", "", (), 1) for name, one in self.listed.items()]

    def call(self, host, function, /, _timeout_s, **arguments):
        """Run a host program in this process."""

        def run_on_host(argv, env=None, **_):
            done = self.run(host, [*(f"{name}={value}" for name, value in (env or {}).items()), *argv])
            return programs.Finished(done.status, done.stdout, done.stderr)

        self.run(host, ["true"])
        with mock.patch.object(programs, "run", run_on_host), reported():
            return function(**arguments)

    def run(self, host, argv, _timeout_s=0):
        name = getattr(host, "name", host)
        instance_id = self.listed[name]["InstanceId"]
        if instance_id in self.dead:
            raise Unreachable(name, "no answer")

        match list(itertools.dropwhile(lambda word: "=" in word, argv)):
            case ["failoverctl", *_] if instance_id in self.stopped:
                return Result(name, 1, b"", "the agent does not answer")
            case ["failoverctl", "status", _]:
                return Result(name, 0, json.dumps(self._status()).encode(), "")
            case ["failoverctl", "switchover", "--dry-run", *_]:
                standbys = [one for one in self._status()["members"] if one["name"] != self.holder]
                checked = {"standbys": standbys, "unlogged_tables": self.unlogged_tables, "possible": True}
                return Result(name, 0, json.dumps(checked).encode(), "")
            case ["failoverctl", "switchover", *_]:
                assert not self.unlogged_tables or "PRIMACY_LOSE_UNLOGGED_ROWS=True" in argv, (
                    "it would refuse"
                )
                assert not self.slots or "--keep-slots" not in argv, "it would refuse"
                self.holder = self._status()["sync"]["members"][0]
                self.switchovers += 1
                return Result(name, 0, json.dumps({"lost_logical_slots": self.slots}).encode(), "")
            case ["failoverctl", "retire", node, option, _]:
                self.retired.append({"node": node, "instance": option.partition("=")[2]})
            case ["systemctl", "stop", _, "failover-agent.service"]:
                self.stopped.add(instance_id)
                self.on_stop()
            case ["systemctl", "start", *_, "failover-agent.service"]:
                self.stopped.remove(instance_id)
            case ["df", *_]:
                return Result(name, 0, b"Used\n%d\n" % (6 << 30), "")
        return Result(name, 0, b"{}", "")

    def _status(self):
        members = []
        for name, one in self.listed.items():
            state = "running" if name == self.holder else "streaming"
            is_silent = one["InstanceId"] in self.dead | self.stopped
            members.append(
                {"name": name, "az": replacement.zone_of(one), "state": "silent" if is_silent else state}
            )
            members[-1]["lost_logical_slots"] = self.slots if members[-1]["state"] == "streaming" else []
        return {
            "epoch": 1,
            "holder": self.holder,
            "mode": self.mode,
            "paused": False,
            "members": members,
            "sync": {"members": [one["name"] for one in members if one["state"] == "streaming"]},
            "endpoints": [{"name": "writer", "target": self.holder}],
            "fencing": {"fenced": []},
            "retired": self.retired,
        }

    @contextlib.contextmanager
    def killed_after(self, changes):
        """Kill the command after that many of EC2's calls have changed something. Yields those calls."""
        made = []

        def count(model, http_response, **_):
            if not model.name.startswith("Describe") and http_response.status_code == 200:
                made.append(model.name)
                if len(made) == changes:
                    raise Killed

        self.ec2.meta.events.register("after-call", count)
        with contextlib.suppress(Killed):
            yield made
        self.ec2.meta.events.unregister("after-call", count)
