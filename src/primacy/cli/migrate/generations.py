"""Creates, promotes and removes the generations of nodes in a blue/green upgrade.

The tag `primacy:role`, which is also the inventory group, marks a node's generation: `db` is the current
one, `db_next` the new one until `finish`, and `db_retired` one that will never have clients again.
Every function can be repeated after an interruption.
"""

from __future__ import annotations

import base64
import contextlib
import hashlib
import hmac
import json
import secrets
from collections.abc import Iterator, Sequence
from typing import Any

from primacy.cli.choose import choose
from primacy.cli.connection import Cluster, Host
from primacy.cli.errors import Failure
from primacy.cli.migrate.playbooks import Say, play
from primacy.common import session_options
from primacy.controller import protection

ROLE = "primacy_migration"
CURRENT, NEXT, RETIRED = "db", "db_next", "db_retired"
AGAIN = "Repeat the command when there is a primary."
SCRAM_ITERATIONS = 4096
AGENT_CONFIG = """
import json, yaml
print(json.dumps(yaml.safe_load(open("/etc/failover-agent/agent.yml"))["postgres"]))
"""


def has_next(cluster: Cluster) -> bool:
    """True from the launch of a new generation until `finish` or `abort`."""
    return bool(_members(cluster, NEXT))


def serving(cluster: Cluster) -> Cluster:
    """Return the nodes that run the migration: the new generation if there is one, otherwise the cluster."""
    return Cluster(cluster.inventory, next_generation=True) if has_next(cluster) else cluster


def create(cluster: Cluster, version: int, say: Say) -> dict[str, Any]:
    """Build the next generation, and return the fields with which its migration service reads this one."""
    cluster.reload()
    current, number = _postgres(cluster, cluster.nodes), _next_number(cluster)
    both = {"check_allows_two_generations": True}
    old = {**both, "postgresql_version": current["version"]}
    new = {**both, "postgresql_version": version, "postgresql_adopt_host": "", "restore_cluster": ""}
    sources, as_next = cluster.sources, (*cluster.sources, f"generation={number},")
    say(f"Checking that {cluster.name} can have a generation {number} with PostgreSQL {version}")
    asked = {"generation_number": number, "generation_version": version}
    play("internal/generation_check", sources, old | asked, say)
    try:
        say(f"Launching the instances of generation {number}")
        play("internal/generation_launch", as_next, new | {"generation_number": number}, say)
    finally:
        cluster.reload()
    say(f"Admitting them to {_names(cluster.nodes)}")
    play("internal/generation_admit", sources, old, say)
    say(f"Setting up {_names(_members(cluster, NEXT))}")
    play("internal/generation_build", as_next, new, say, limit="localhost,db")
    password = secrets.token_hex(24)
    _on_primary(
        cluster,
        f"SELECT 'CREATE ROLE {ROLE}' WHERE to_regrole('{ROLE}') IS NULL \\gexec\n"
        f"ALTER ROLE {ROLE} LOGIN SUPERUSER REPLICATION PASSWORD '{_scram(password)}';",
    )
    addresses = ",".join(node.private_ip for node in cluster.nodes)
    return {
        "source": f"host={addresses} port={current['replication_port']} user={ROLE} password={password}"
        " dbname=postgres target_session_attrs=read-write sslmode=verify-ca",
        "source_ca": (cluster.secrets_dir / "ca.crt").read_text(),
        "generation": True,
    }


def after_finish(cluster: Cluster, say: Say) -> None:
    """Make the new generation the inventory's group `db`, and retire the old one."""
    cluster.reload()
    old, new = cluster.nodes, _members(cluster, NEXT)
    if not new:
        return
    with contextlib.closing(serving(cluster)) as promoted:
        _require_clients(promoted, "abort")
    version = _postgres(cluster, new)["version"]
    _close_role(cluster, say)
    _retag(cluster, new, CURRENT)  # first: an inventory without the group db cannot be read
    _retire(cluster, old, version, say)
    say(
        f"Set postgresql_version: {version} in the inventory. The playbooks refuse to run with another value."
    )


def after_abort(cluster: Cluster, say: Say) -> None:
    """Retire the new generation."""
    cluster.reload()
    if new := _members(cluster, NEXT):
        _require_clients(cluster, "finish")
        version = _postgres(cluster, cluster.nodes)["version"]
        _close_role(cluster, say)
        _retire(cluster, new, version, say)


def resume_retirement(cluster: Cluster, say: Say) -> bool:
    """Retire the nodes that an interrupted `finish` or `abort` has left running. False if there are none."""
    newest = max(node.generation for node in cluster.nodes)
    left = [node for node in cluster.nodes if node.generation < newest]
    left += [node for node in _members(cluster, RETIRED) if node.state == "running"]
    if left:
        current = [node for node in cluster.nodes if node.generation == newest]
        _retire(cluster, left, _postgres(cluster, current)["version"], say)
    return bool(left)


def remove_old(cluster: Cluster, yes: bool, say: Say) -> None:
    """Terminate the instances of retired generations. Their data volumes and backups are kept."""
    cluster.reload()
    retired = _members(cluster, RETIRED)
    if not retired:
        say(f"{cluster.name} has no retired generation.")
        return
    if not yes:
        raise Failure(f"{_names(retired)} would be terminated", hint="Confirm that with --yes.")
    ids = [node.instance_id for node in retired]
    with _ec2(cluster, f"terminate {_names(retired)}") as ec2:
        found = ec2.get_paginator("describe_instances").paginate(InstanceIds=ids)
        query = "Reservations[].Instances[].BlockDeviceMappings[] | [?DeviceName=='/dev/sdf'].Ebs.VolumeId"
        volumes = sorted(found.search(query))
        protection.lift(ec2, ids)
        ec2.terminate_instances(InstanceIds=ids)
        ec2.get_waiter("instance_terminated").wait(
            InstanceIds=ids, WaiterConfig={"Delay": 2, "MaxAttempts": 450}
        )
    say(
        f"Terminated {_names(retired)}. Their data volumes are kept: {', '.join(volumes)}."
        f" To delete one: aws ec2 delete-volume --region {cluster.region} --volume-id ID"
    )


def _require_clients(remaining: Cluster, instead: str) -> None:
    """Refuse to retire the other generation unless this one's primary has the clients."""
    choice = choose(remaining)
    if choice.why_not_primary:
        raise Failure(f"{_names(remaining.nodes)}: {choice.why_not_primary}", hint=AGAIN)
    status = remaining.run(choice.node, ["failoverctl", "status", "--json"])
    if not json.loads(status.stdout or "{}").get("clients", choice.node.generation == 1):
        raise Failure(
            f"{_names(remaining.nodes)} would remain, but do not have the clients",
            hint=f"Run `primacy migrate {instead}` to keep the other generation.",
        )


def _retire(cluster: Cluster, nodes: Sequence[Host], version: int, say: Say) -> None:
    """Stop a generation, and configure the cluster without it."""
    with _ec2(cluster, f"stop {_names(nodes)}") as ec2:
        _retag(cluster, nodes, RETIRED)
        ec2.stop_instances(InstanceIds=[node.instance_id for node in nodes])
    say(f"Stopped {_names(nodes)}. `primacy migrate finish --remove-old` terminates them.")
    say(f"Configuring {_names(cluster.nodes)} as the only generation")
    try:
        play("site", cluster.sources, {"postgresql_version": version}, say)
    except Failure as failure:
        hint = f"The migration has ended. Correct this, and run site.yml with postgresql_version: {version}."
        raise Failure(failure.message, hint=hint) from None


def _retag(cluster: Cluster, nodes: Sequence[Host], role: str) -> None:
    ids = [node.instance_id for node in nodes]
    with _ec2(cluster, f"tag {_names(nodes)}") as ec2:
        ec2.create_tags(Resources=ids, Tags=[{"Key": "primacy:role", "Value": role}])
        for one in ids:  # EC2 is eventually consistent, and the inventory is read next
            tagged = [
                {"Name": "instance-id", "Values": [one]},
                {"Name": "tag:primacy:role", "Values": [role]},
            ]
            ec2.get_waiter("instance_exists").wait(Filters=tagged, WaiterConfig={"Delay": 1})


@contextlib.contextmanager
def _ec2(cluster: Cluster, purpose: str) -> Iterator[Any]:
    """Yield a client for calls that change the inventory."""
    import boto3  # slow to import
    from botocore.exceptions import BotoCoreError, ClientError

    try:
        yield boto3.client("ec2", region_name=cluster.region)
    except (BotoCoreError, ClientError) as error:
        raise Failure(
            f"could not {purpose}: {error}", hint="Check your AWS credentials, and repeat the command."
        ) from None
    finally:
        cluster.reload()


def _next_number(cluster: Cluster) -> int:
    """Return the unfinished generation's number, or else an unused one: leases and stanzas outlive nodes."""
    if unfinished := _members(cluster, NEXT):
        return unfinished[0].generation
    recorded = (int(path.name) for path in cluster.secrets_dir.glob("generations/[0-9]*"))
    return max(1, *recorded, *(host.generation for host in cluster.hosts)) + 1


def _postgres(cluster: Cluster, nodes: Sequence[Host]) -> dict[str, Any]:
    """Return the agent's settings for PostgreSQL, from the first of `nodes` that answers."""
    argv = ["/opt/failover-agent/current/venv/bin/python", "-Ic", AGENT_CONFIG]
    for _, outcome in cluster.on_each(nodes, lambda node: cluster.run(node, argv)):
        if not isinstance(outcome, Failure) and outcome.ok:
            return dict(json.loads(outcome.stdout))
    raise Failure(
        f"none of {_names(nodes)} reports its PostgreSQL version",
        hint="Check that the instances are running.",
    )


def _close_role(cluster: Cluster, say: Say) -> None:
    """Remove the temporary superuser from the current generation, which may be out of reach."""
    try:
        _on_primary(
            cluster,
            f"SELECT 'ALTER ROLE {ROLE} NOLOGIN NOSUPERUSER NOREPLICATION PASSWORD NULL', 'DROP ROLE {ROLE}'"
            f" WHERE to_regrole('{ROLE}') IS NOT NULL \\gexec",
        )
    except Failure as failure:
        say(f"Could not drop the role {ROLE} on {_names(cluster.nodes)}: {failure.message}")


def _on_primary(cluster: Cluster, script: str) -> None:
    choice = choose(cluster)
    if choice.why_not_primary:
        raise Failure(choice.why_not_primary, hint=AGAIN)
    psql = [
        "psql",
        "-Xq",
        "-v",
        "ON_ERROR_STOP=1",
        "-h",
        "/run/postgresql",
        "-p",
        str(choice.node.postgres_port),
    ]
    env = ["env", f"PGOPTIONS={session_options.options({'log_statement': 'none'})}"]
    done = cluster.run(choice.node, ["runuser", "-u", "postgres", "--", *env, *psql], stdin=script)
    if not done.ok:
        raise Failure(
            f"{choice.node.name}: {done.stderr.strip()}", hint="Correct this, then repeat the command."
        )


def _scram(password: str) -> str:
    """Return the SCRAM-SHA-256 secret of a password, so that no log can contain the password itself."""
    salt = secrets.token_bytes(16)
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), salt, SCRAM_ITERATIONS)
    stored = hashlib.sha256(hmac.digest(salted, b"Client Key", "sha256")).digest()
    parts = (
        base64.b64encode(one).decode() for one in (salt, stored, hmac.digest(salted, b"Server Key", "sha256"))
    )
    return "SCRAM-SHA-256${}:{}${}:{}".format(SCRAM_ITERATIONS, *parts)


def _members(cluster: Cluster, group: str) -> list[Host]:
    return [host for host in cluster.hosts if host.group == group]


def _names(nodes: Sequence[Host]) -> str:
    return ", ".join(node.name for node in nodes)
