"""Start or stop replicating the backup bucket to a second region, or to a bucket of another account.

`copy` is `provision_backup_copy` of roles/provision. Without a region, replication stops and the copy is
kept. With an `account`, its `bucket` exists and is not ours to configure. S3 replicates only new objects, so
`backup_catch_up` copies the existing ones.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace
from typing import TYPE_CHECKING

from primacy.controller import aws, backup_bucket, backup_role, diff, program
from primacy.controller.aws import DENIED, Client, once_visible, unless
from primacy.controller.backup_bucket import settle, unless_missing
from primacy.controller.backup_catch_up import PREFIX, CatchUp, Target
from primacy.controller.backup_destination import Destination
from primacy.controller.ownership.guard import complete_tags, is_foreign, refuse_foreign
from primacy_base.common.errors import Failure
from primacy_base.common.ownership import CLUSTER, REGION, Owner, Resource

if TYPE_CHECKING:
    from mypy_boto3_s3 import S3Client
    from mypy_boto3_s3.type_defs import ReplicationConfigurationOutputTypeDef, ReplicationRuleOutputTypeDef

RULE = "primacy-copy"
NAME_MAX = 63


def rule_for(copy: Mapping[str, str]) -> ReplicationRuleOutputTypeDef:
    """Build the replication rule. It replicates delete markers, so retention also applies to the copy."""
    rule: ReplicationRuleOutputTypeDef = {
        "ID": RULE,
        "Priority": 0,
        "Status": "Enabled",
        "Filter": {"Prefix": PREFIX},
        "DeleteMarkerReplication": {"Status": "Enabled"},
        "Destination": {"Bucket": f"arn:aws:s3:::{copy['bucket']}"},
    }
    if copy["kms_key"]:
        rule["SourceSelectionCriteria"] = {"SseKmsEncryptedObjects": {"Status": "Enabled"}}
        rule["Destination"]["EncryptionConfiguration"] = {"ReplicaKmsKeyID": copy["kms_key"]}
    if copy.get("account"):
        rule["Destination"]["Account"] = copy["account"]
        rule["Destination"]["AccessControlTranslation"] = {"Owner": "Destination"}
    return rule


def copy_names(owner: Owner, account: str, region: str) -> tuple[str, str]:
    """Return the two names that the copy's bucket in a region may have.

    The first cluster of a name gets primacy-CLUSTER-ACCOUNT-REGION-copy. For its namesakes in other regions,
    CLUSTER is followed by their own region.
    """
    suffix = f"-{account}-{region}-copy"
    second = f"primacy-{owner.cluster}-{owner.region}"
    if len(second + suffix) > NAME_MAX:
        digest = hashlib.sha256(second.encode()).hexdigest()[:6]
        second = second[: NAME_MAX - len(suffix + digest)] + digest
    return f"primacy-{owner.cluster}{suffix}", second + suffix


def find_copy(client: Client, owner: Owner, bucket: str, region: str) -> tuple[str, Resource | None]:
    """Return the name of the copy's bucket in a region, and that bucket if it exists."""
    account = bucket.removesuffix(f"-{owner.region}").rpartition("-")[2]
    s3 = client("s3", region)
    usual, second = copy_names(owner, account, region)

    # The second name may be outside the controller's policy, or belong to a cluster named shop-eu-west-1.
    second_bucket = unless(lambda: backup_bucket.find(s3, second), "403")
    if second_bucket and not is_foreign(second_bucket, owner):
        return second, second_bucket

    usual_bucket = backup_bucket.find(s3, usual)
    if usual_bucket is None or usual_bucket.tags.get(CLUSTER) != owner.cluster:
        remedy = f"choose another primacy_backup_copy_region. {backup_bucket.IF_UNTAGGED}"
        return usual, replace(usual_bucket, remedy=remedy) if usual_bucket else None

    if is_foreign(usual_bucket, owner):
        return second, second_bucket
    if REGION in usual_bucket.tags or _is_our_released_copy(client, owner, bucket, s3, usual):
        return usual, usual_bucket
    return second, second_bucket


def _is_our_released_copy(client: Client, owner: Owner, bucket: str, other: S3Client, copy: str) -> bool:
    """It has no region tag. It is ours if we replicate to it, or if nobody does and it has our backups."""
    if destination(client("s3"), bucket) == copy:
        return True
    role = backup_role.name_of(owner.cluster)
    is_unused = unless(lambda: not is_foreign(backup_role.find(client("iam"), role), owner), *DENIED)
    if not is_unused:
        return False
    return _system(other, copy, owner) in ([], _system(client("s3"), bucket, owner))


def destination(s3: S3Client, bucket: str) -> str:
    """Return the bucket to which our rule replicates, or an empty string."""
    rules = _replication(s3, bucket, is_needed=False).get("Rules", ())
    return next((_target(rule).bucket for rule in rules if rule.get("ID") == RULE), "")


@contextmanager
def excusing_outage(client: Client, bucket: str, region: str) -> Iterator[list[str]]:
    """Let a run go on if replication is set up and the copy's region is down. Yields a list for the error."""
    excused: list[str] = []
    try:
        yield excused
    except aws.ERRORS as error:
        if not aws.is_outage(error) or not destination(client("s3"), bucket).endswith(f"-{region}-copy"):
            raise
        excused.append(f"The copy of the backups in {region} was not checked: {error}")


def replicate(
    client: Client, owner: Owner, bucket: str, copy: Mapping[str, str], *, dry: bool = False
) -> Iterator[str]:
    """Apply and yield each change. With `dry`, only yield it. Raises Taken."""
    s3 = client("s3")
    is_wanted = bool(copy.get("region"))
    refuse_foreign(owner, backup_bucket.find(s3, bucket))

    before = _replication(s3, bucket, is_needed=is_wanted)
    rules = before.get("Rules", ())
    own = next((rule for rule in rules if rule.get("ID") == RULE), None)
    has_foreign_rules = any(rule is not own for rule in rules)
    would_change_rules = bool(own) or is_wanted
    if has_foreign_rules and would_change_rules:
        raise Failure(
            "ReplicationOfYourOwn",
            f"the bucket {bucket} has replication rules other than {RULE}. Nothing was changed.",
            "remove them; or remove that rule and the settings of the backups' copy.",
        )

    if is_wanted:
        yield from _start(client, owner, bucket, copy, before, dry=dry)
    elif own:
        role = before["Role"].rpartition("/")[2]
        yield from _stop(client, owner, bucket, _target(own), role, dry=dry)


def _stop(
    client: Client, owner: Owner, bucket: str, target: Target, role: str, *, dry: bool
) -> Iterator[str]:
    """Complete the copy, and then end its replication."""
    diff.change(f"bucket {bucket}", "copied to", target.bucket, None)
    diff.deletion(f"IAM role {role}")
    if dry:
        yield "replication ended"
        return

    # Another account may have withdrawn its permission, which must not keep the cluster from ending.
    excuses = ("403", *DENIED) if target.account else ()
    changes = unless(lambda: list(_complete(client, owner, bucket, target)), *excuses)
    yield from changes or ()

    # The rule goes last, because it names the role.
    yield from backup_role.delete(client("iam"), owner, role)
    client("s3").delete_bucket_replication(Bucket=bucket)
    yield "replication ended"


def _complete(client: Client, owner: Owner, bucket: str, target: Target) -> Iterator[str]:
    """Copy what S3 has not yet replicated, before replication ends."""
    s3 = client("s3")
    response = unless_missing(lambda: s3.head_bucket(Bucket=target.bucket))
    if not response:
        return

    other = client("s3", response["ResponseMetadata"]["HTTPHeaders"]["x-amz-bucket-region"])
    if not target.account:
        copy = backup_bucket.find(other, target.bucket)
        if is_foreign(copy, owner):
            return
        complete_tags(copy, owner)  # without the rule, nothing else shows whose a released copy is
    yield from CatchUp(s3, bucket, other, target).complete()


def _start(
    client: Client,
    owner: Owner,
    bucket: str,
    copy: Mapping[str, str],
    before: ReplicationConfigurationOutputTypeDef,
    *,
    dry: bool,
) -> Iterator[str]:
    """Set up the copy's bucket, the role and the rule, and then copy what the rule does not cover."""
    s3 = client("s3")
    other = client("s3", copy["region"])
    iam = client("iam")

    # All refusals come before the first change.
    is_ours = not copy.get("account")
    existing_copy = None
    if is_ours:
        name, existing_copy = find_copy(client, owner, bucket, copy["region"])
        copy = {**copy, "bucket": name}
    role = backup_role.name_of(copy["iam_prefix"])
    existing_role = backup_role.find(iam, role)
    refuse_foreign(owner, existing_copy, existing_role)

    rule = rule_for(copy)
    target = _target(rule)
    targets_before = [_target(one) for one in before.get("Rules", ())]
    is_new_target = targets_before != [target]
    if is_new_target:
        _refuse_other_system(s3, bucket, other, target.bucket, owner)
        _report_new_target(bucket, targets_before[0] if targets_before else Target(), target)

    changes: list[str] = []
    if is_ours:
        days = int(copy.get("version_days", 0))
        key = copy["kms_key"]
        changes += settle(other, copy["region"], target.bucket, owner, key, version_days=days, dry=dry)
    source = {"bucket": bucket, "region": owner.region, "kms_key": copy["source_kms_key"]}
    changes += backup_role.settle(iam, owner, copy, backup_role.policy_for(source, copy), dry=dry)
    yield from changes

    if dry and is_new_target:
        yield "replication"
        return
    if dry and (not existing_role or (is_ours and not existing_copy)):  # nothing to compare with
        return

    arn = once_visible(iam.get_role, RoleName=role)["Role"]["Arn"]
    is_disabled = not all(map(_covers_backups, before["Rules"]))
    if is_disabled:
        diff.change(f"bucket {bucket}", "replication", "Disabled", "Enabled")

    needs_rule = is_new_target or is_disabled or before["Role"] != arn
    if needs_rule:
        diff.change(f"bucket {bucket}", "replication role", before["Role"] or None, arn)
        if dry:
            yield "replication"
            return
        yield from _put_rule(client, owner, bucket, rule, arn, before["Role"])

    # After the rule, so that each object is either in this listing or replicated by S3.
    catch_up = CatchUp(s3, bucket, other, target)
    is_changed = not dry and (needs_rule or changes)
    yield from catch_up.after_change() if is_changed else catch_up.repair(dry=dry)


def _covers_backups(rule: ReplicationRuleOutputTypeDef) -> bool:
    return rule["Status"] == "Enabled" and rule.get("Filter", {}).get("Prefix") in (PREFIX, "")


def _report_new_target(bucket: str, old: Target, new: Target) -> None:
    diff.change(f"bucket {bucket}", "copied to", old.bucket or None, new.bucket)
    diff.change(f"bucket {bucket}", "key of the copies", old.kms_key or None, new.kms_key or None)
    if old.bucket not in ("", new.bucket):
        diff.drift(f"bucket {old.bucket}", "former copy", "kept", "delete it once it is no longer needed.")


def _put_rule(
    client: Client, owner: Owner, bucket: str, rule: ReplicationRuleOutputTypeDef, arn: str, former_arn: str
) -> Iterator[str]:
    """A former role goes first, because only the old rule names it."""
    former_role = former_arn.rpartition("/")[2]
    if former_role not in ("", arn.rpartition("/")[2]):
        yield from backup_role.delete(client("iam"), owner, former_role)

    put = client("s3").put_bucket_replication
    once_visible(put, Bucket=bucket, ReplicationConfiguration={"Role": arn, "Rules": [rule]})
    yield "replication"


def _refuse_other_system(s3: S3Client, bucket: str, other: S3Client, copy: str, owner: Owner) -> None:
    """Refuse a copy with the backups of an earlier cluster, whose WAL file names would collide."""
    if _system(other, copy, owner) not in ([], _system(s3, bucket, owner)):
        raise Failure(
            "BackupsOfAnotherCluster",
            f"the bucket {copy} has the backups of an earlier cluster of this name.",
            "if they are no longer needed, its owner can delete its backup/ and archive/.",
        )


def _system(s3: S3Client, bucket: str, owner: Owner) -> list[bytes]:
    """Return the system identifier of the cluster's backups in a bucket, as a list of one or none."""
    response = unless_missing(
        lambda: s3.get_object(Bucket=bucket, Key=f"{PREFIX}backup/{owner.cluster}/backup.info")
    )
    return re.findall(rb"^db-system-id=(\d+)", response["Body"].read(), re.MULTILINE) if response else []


def _replication(s3: S3Client, bucket: str, is_needed: bool) -> ReplicationConfigurationOutputTypeDef:
    """Return the replication's Role and Rules. A controller that uses no copy needs no permission for it."""
    excuses = () if is_needed else DENIED
    response = unless(lambda: unless_missing(lambda: s3.get_bucket_replication(Bucket=bucket)), *excuses)
    return response["ReplicationConfiguration"] if response else {"Role": "", "Rules": []}


def _target(rule: ReplicationRuleOutputTypeDef) -> Target:
    key = rule["Destination"].get("EncryptionConfiguration", {}).get("ReplicaKmsKeyID", "")
    return Target(
        rule["Destination"]["Bucket"].rpartition(":")[2], key, rule["Destination"].get("Account", "")
    )


def _to_another_account(
    client: Client, owner: Owner, bucket: str, copy: Mapping[str, str], *, dry: bool, is_preflight: bool
) -> Iterator[str]:
    """Once replication is set up, the other account can cause a warning, but cannot stop a run."""
    s3 = client("s3")
    account = client("sts").get_caller_identity()["Account"]
    rules = _replication(s3, bucket, is_needed=True)["Rules"]
    is_set_up = [_target(rule) for rule in rules] == [_target(rule_for(copy))]
    other = Destination(client("s3", copy["region"]), copy["bucket"], copy["account"], copy["region"])
    if is_preflight:
        if not is_set_up:
            other.check(account, int(copy["retention_days"]))
            _refuse_other_system(s3, bucket, other.s3, other.bucket, owner)
        return

    try:
        for risk in other.check(account, int(copy["retention_days"])):
            program.warn(risk)
        yield from replicate(client, owner, bucket, copy, dry=dry)
    except (Failure, *aws.ERRORS) as error:
        if not is_set_up:
            raise
        program.warn(Failure("BackupCopyAtRisk", f"the copy in {other.bucket} may be incomplete: {error}"))


def main(
    region: str,
    bucket: str,
    cluster: str,
    copy: Mapping[str, str],
    dry: bool = False,
    is_preflight: bool = False,
) -> dict[str, object]:
    """With `is_preflight`, only refuse another account's bucket that cannot take the copy."""
    owner = Owner.from_environment(cluster, region)
    client = aws.clients(aws.session(region))
    if copy.get("account"):
        changes = _to_another_account(client, owner, bucket, copy, dry=dry, is_preflight=is_preflight)
        return {"changed": list(changes), "notes": []}

    changed: list[str] = []
    with excusing_outage(client, bucket, copy.get("region", "")) as notes:
        changed.extend(replicate(client, owner, bucket, copy, dry=dry))
    return {"changed": changed, "notes": notes}


if __name__ == "__main__":
    program.run(main)
