"""A cluster's bucket and its copy in the lab's second account, set up by the controller's programs."""

import json
import os
from contextlib import contextmanager
from unittest import mock

from ec2_lab.api import ACCOUNT, REGION, SECOND_ACCOUNT
from primacy.controller import backup_bucket, backup_copy, backup_destination, backup_role
from primacy_base.common.ownership import Owner
from tests.support.intrusion import create_locked_bucket
from tests.unit.ec2_lab.s3_lab import fresh_s3
from tests.unit.roles.region import Region


@contextmanager
def default_s3(directory):
    """Yield a lab's S3, which this process's AWS clients reach by default."""
    with fresh_s3(directory) as s3, mock.patch.dict(os.environ, Region(s3.region, directory).environment()):
        yield s3


class Buckets:
    def __init__(self, s3, cluster, locked_days=30):
        self.first = s3.controller()
        self.second = s3.second_account()
        self.owner = Owner(cluster, REGION)
        self.own = self.owner.bucket(ACCOUNT)
        self.copy = create_locked_bucket(self.second, f"vault-{cluster}", locked_days)
        self.settle()
        self.apply_policy()

    def settle(self, **options):
        return list(backup_bucket.settle(self.first, REGION, self.own, self.owner, "", **options))

    def apply_policy(self, without=""):
        policy = backup_destination.bucket_policy(self.copy, ACCOUNT, backup_role.name_of(self.owner.cluster))
        policy["Statement"] = [one for one in policy["Statement"] if one["Sid"] != without]
        self.second.put_bucket_policy(Bucket=self.copy, Policy=json.dumps(policy))

    def replicate(self, dry=False, **changed):
        copy = {"region": REGION, "bucket": self.copy, "account": SECOND_ACCOUNT, "retention_days": "7"}
        copy |= {"kms_key": "", "source_kms_key": ""}
        copy |= {"iam_prefix": self.owner.cluster, "iam_path": "/", "iam_boundary": ""}
        return backup_copy.main(REGION, self.own, self.owner.cluster, copy | changed, dry)["changed"]
