"""Changes that somebody makes by hand: on the hosts, in the database and in the lab's AWS."""

from __future__ import annotations

import json
from typing import Any

from rehearsal.aws import client
from tests.lab.provisioning.short_runs import Controller
from tests.long.equivalence.settings import HARMLESS, Change

ROLE = "shop-db"


def _on(host: str, script: str) -> Change:
    """Run a script on the first host whose name begins with `host`."""
    return lambda shop: shop.lab.execute(shop.lab.running(host)[0], "sh", "-ec", script, timeout_s=120)


def _edit(host: str, file: str) -> Change:
    return _on(host, f"test -f {file}; echo '# by hand' >>{file}")


def _sql(statement: str, database: str = "postgres") -> Change:
    return lambda shop: shop.cluster.query(shop.cluster.primary(), statement, database)


def _aws(service: str, action: str, **parameters: Any) -> Change:
    return lambda shop: getattr(client(shop.lab, service), action)(**parameters)


def _switch_over(shop: Controller) -> None:
    shop.cluster.switch_over(shop.cluster.successor())
    shop.await_three_copies()


def _switch_over_and_alter_role(shop: Controller) -> None:
    _switch_over(shop)
    shop.cluster.change("ALTER ROLE clerk CREATEDB")


def _group(shop: Controller) -> dict[str, Any]:
    found = shop.ec2.describe_security_groups(Filters=[{"Name": "group-name", "Values": ["shop-db"]}])
    (group,) = found["SecurityGroups"]
    return group


def _rule(port: int, network: str) -> list[dict[str, Any]]:
    return [{"IpProtocol": "tcp", "FromPort": port, "ToPort": port, "IpRanges": [{"CidrIp": network}]}]


def _revoke_rule(shop: Controller) -> None:
    of_the_pooler = _rule(9999, shop.settings()["primacy_vpc_cidr"])
    shop.ec2.revoke_security_group_ingress(GroupId=_group(shop)["GroupId"], IpPermissions=of_the_pooler)


def _add_rule(shop: Controller) -> None:
    foreign = _rule(5432, "10.252.0.0/24")
    shop.ec2.authorize_security_group_ingress(GroupId=_group(shop)["GroupId"], IpPermissions=foreign)


def _modify(host: str, **attribute: Any) -> Change:
    return lambda shop: shop.ec2.modify_instance_attribute(InstanceId=shop.lab.instance_id(host), **attribute)


def _end_dns_hostnames(shop: Controller) -> None:
    shop.ec2.modify_vpc_attribute(VpcId=_group(shop)["VpcId"], EnableDnsHostnames={"Value": False})


def _edit_instance_tag(shop: Controller) -> None:
    shop.ec2.create_tags(Resources=[shop.lab.instance_id("db2")], Tags=[{"Key": "team", "Value": "other"}])


def _remove_group_tag(shop: Controller) -> None:
    shop.ec2.delete_tags(Resources=[_group(shop)["GroupId"]], Tags=[{"Key": "team"}])


def _end_key_rotation(shop: Controller) -> None:
    kms = client(shop.lab, "kms")
    kms.disable_key_rotation(KeyId=kms.describe_key(KeyId="alias/primacy-shop")["KeyMetadata"]["KeyId"])


def _edit_inline_policy(shop: Controller) -> None:
    """The longest is the agent's."""
    iam = client(shop.lab, "iam")
    names = iam.list_role_policies(RoleName=ROLE)["PolicyNames"]
    documents = {
        name: iam.get_role_policy(RoleName=ROLE, PolicyName=name)["PolicyDocument"] for name in names
    }
    name = max(names, key=lambda one: len(str(documents[one])))
    documents[name]["Statement"].append(HARMLESS)
    iam.put_role_policy(RoleName=ROLE, PolicyName=name, PolicyDocument=json.dumps(documents[name]))


def _policy_of(*statements: dict[str, str]) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


def _edit_published_policy(shop: Controller) -> None:
    iam = client(shop.lab, "iam")
    policies = iam.list_policies(Scope="Local")["Policies"]
    (arn,) = (one["Arn"] for one in policies if one["PolicyName"] == "primacy-shop.clerk")
    iam.create_policy_version(PolicyArn=arn, PolicyDocument=_policy_of(HARMLESS), SetAsDefault=True)


def _edit_published_secret(shop: Controller) -> None:
    store, name = client(shop.lab, "secretsmanager"), "primacy/shop/roles/app"
    login = json.loads(store.get_secret_value(SecretId=name)["SecretString"])
    store.put_secret_value(SecretId=name, SecretString=json.dumps(login | {"port": 1}))


def _delete_dashboard(shop: Controller) -> None:
    client(shop.lab, "cloudwatch").delete_dashboards(DashboardNames=[f"primacy-shop-{shop.lab.region}"])


def _topic(shop: Controller) -> str:
    return f"arn:aws:sns:{shop.lab.region}:123456789012:primacy-shop"


def _subscribe(shop: Controller) -> None:
    client(shop.lab, "sns").subscribe(TopicArn=_topic(shop), Protocol="email", Endpoint="kim@example.com")


def _bucket(shop: Controller) -> str:
    return f"primacy-shop-123456789012-{shop.lab.region}"


def _of_bucket(action: str) -> Change:
    return lambda shop: getattr(client(shop.lab, "s3"), action)(Bucket=_bucket(shop))


def _edit_bucket_policy(shop: Controller) -> None:
    s3 = client(shop.lab, "s3")
    policy = json.loads(s3.get_bucket_policy(Bucket=_bucket(shop))["Policy"])
    policy["Statement"][0]["Sid"] = "ByHand"
    s3.put_bucket_policy(Bucket=_bucket(shop), Policy=json.dumps(policy))


# `apply` undoes these.
MENDED: dict[str, Change] = {
    "edited_postgresql_conf": _edit("db1", "/etc/primacy/postgresql/postgresql.conf"),
    "edited_pg_hba_conf": _edit("db2", "/etc/primacy/postgresql/pg_hba.conf"),
    "edited_agent_yml": _edit("db3", "/etc/failover-agent/agent.yml"),
    "edited_pgpool_conf": _edit("db1", "/etc/primacy/pgpool/pgpool.conf"),
    "edited_pgbackrest_conf": _edit("db2", "/etc/pgbackrest.conf"),
    "edited_monitor_unit": _edit("db3", "/etc/systemd/system/failover-monitor.service"),
    "edited_nat_rules": _edit("nat", "/etc/primacy/nat.nft"),
    "removed_journal_conf": _on("nat", "rm /etc/systemd/journald.conf.d/60-primacy.conf"),
    "removed_service_file": _on("app", "rm /etc/postgresql-common/pg_service.conf"),
    "removed_authorized_key": _on("db1", "sed -i '/primacy_ssh_public_keys$/d' ~admin/.ssh/authorized_keys"),
    "stray_file": _on("db2", "touch /etc/apt/preferences.d/primacy-pgdg.pref"),
    "file_mode": _on("db3", "chmod 0444 /etc/failover-monitor/node.key"),
    "file_group": _on("db2", "chgrp root /etc/primacy/pgpool/pcp.conf"),
    "disabled_monitor": _on("db1", "systemctl disable failover-monitor.service"),
    "disabled_storage_timer": _on("db2", "systemctl disable --now failover-storage.timer"),
    "stopped_backup_timer": _on("db3", "systemctl stop failover-backup.timer"),
    "stopped_pgpool": _on("db2", "systemctl stop primacy-pgpool.service"),
    "unmasked_unit": _on("app", "systemctl unmask hibernate.target"),
    "sysctl": _on("db3", "sysctl net.ipv4.tcp_keepalive_time=99 | tee -a /etc/sysctl.d/60-primacy.conf"),
    "package_hold": _on("db1", "apt-mark unhold $(apt-mark showhold | grep -x 'postgresql-[0-9]*')"),
    "role_attribute": _sql("ALTER ROLE app CREATEROLE"),
    "role_membership": _sql("GRANT pg_monitor TO clerk"),
    "role_password": _sql("ALTER ROLE clerk PASSWORD 'by hand'"),
    "dropped_role": _sql("DROP ROLE guest"),
    "database_owner": _sql("ALTER DATABASE app OWNER TO postgres"),
    "dropped_database": _sql("DROP DATABASE scratch WITH (FORCE)"),
    "dropped_extension": _sql("DROP EXTENSION citext", "app"),
    "async_mode": lambda shop: shop.cluster.switch_mode("async"),
    "role_on_new_primary": _switch_over_and_alter_role,
    "revoked_group_rule": _revoke_rule,
    "vpc_attribute": _end_dns_hostnames,
    "deletion_protection": _modify("db1", DisableApiTermination={"Value": False}),
    "source_dest_check": _modify("app1", SourceDestCheck={"Value": False}),
    "edited_instance_tag": _edit_instance_tag,
    "removed_group_tag": _remove_group_tag,
    "kms_rotation": _end_key_rotation,
    "edited_inline_policy": _edit_inline_policy,
    "published_policy": _edit_published_policy,
    "published_secret": _edit_published_secret,
    "deleted_alarm": _aws("cloudwatch", "delete_alarms", AlarmNames=["primacy-shop-no-primary"]),
    "deleted_dashboard": _delete_dashboard,
    "log_group_retention": _aws(
        "logs", "put_retention_policy", logGroupName="/primacy/shop/agent", retentionInDays=3
    ),
    "deleted_sns_topic": lambda shop: client(shop.lab, "sns").delete_topic(TopicArn=_topic(shop)),
    "deleted_bucket_policy": _of_bucket("delete_bucket_policy"),
    "deleted_bucket_lifecycle": _of_bucket("delete_bucket_lifecycle"),
}
# `apply` need not change anything after these.
TOLERATED: dict[str, Change] = {"switchover": _switch_over}
# `apply` leaves these, and `plan` lists them with this text.
REPORTED: dict[str, tuple[Change, str]] = {
    "foreign_group_rule": (_add_rule, "10.252.0.0/24"),
    "foreign_inline_policy": (
        _aws("iam", "put_role_policy", RoleName=ROLE, PolicyName="mine", PolicyDocument=_policy_of(HARMLESS)),
        '"inline policy"',
    ),
    "foreign_sns_subscription": (_subscribe, '"subscription"'),
    "edited_bucket_policy": (_edit_bucket_policy, '"edited"'),
    "auto_conf": (
        _on("db2", "echo \"geqo_effort = '6'\" | tee -a /srv/postgresql/*/main/postgresql.auto.conf"),
        "geqo_effort",
    ),
}
