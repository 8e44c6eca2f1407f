"""End the replication of a cluster's backups, and delete its bucket if that is empty. The copy is kept."""

from __future__ import annotations

from primacy.controller import aws, backup_bucket, backup_catch_up, backup_copy, backup_role, program
from primacy.controller.aws import DENIED, Client, unless
from primacy.controller.ownership.guard import is_foreign
from primacy_base.common.ownership import Owner


def remove(client: Client, owner: Owner, iam_prefix: str) -> dict[str, list[str]]:
    """Return what was changed, notes for the user, and the buckets of the copies that remain."""
    s3 = client("s3")
    name = owner.bucket(client("sts").get_caller_identity()["Account"])
    bucket = backup_bucket.find(s3, name)

    changed: list[str] = []
    notes: list[str] = []
    copies: list[str] = []
    if is_foreign(bucket, owner):
        notes.append(f"The bucket {name} was left as it is, because it does not belong to this cluster.")
    elif bucket:
        if copy := backup_copy.destination(s3, name):  # first, because only the rule names it
            copies.append(copy)
        changed += backup_copy.replicate(client, owner, name, {})
        if not unless(lambda: backup_catch_up.delete_traces(s3, name), *DENIED):
            notes.append(
                f"The controller may not delete {' and '.join(backup_catch_up.TRACES)} in {name}. If the"
                " bucket holds no backups, empty and delete it yourself."
            )

        # S3 itself refuses while there is a backup, or an old version of one.
        if unless(lambda: s3.delete_bucket(Bucket=name), "BucketNotEmpty"):
            changed.append("bucket deleted")

    # An interrupted run may have left the role. A controller that uses no copy needs no permission for it.
    role = backup_role.name_of(iam_prefix)
    if unless(lambda: backup_role.find(client("iam"), role), *DENIED):
        changed += backup_role.delete(client("iam"), owner, role)
    return {"changed": changed, "notes": notes, "copies": copies}


def main(region: str, cluster: str, iam_prefix: str) -> dict[str, list[str]]:
    return remove(aws.clients(aws.session(region)), Owner.from_environment(cluster, region), iam_prefix)


if __name__ == "__main__":
    program.run(main)
