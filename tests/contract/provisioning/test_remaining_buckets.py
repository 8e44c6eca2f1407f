"""A teardown keeps the backups and their copy, and names both."""

from __future__ import annotations

from primacy.controller import backup_removal, remains
from tests.contract.provisioning.test_owned_services import COPIES, aws, lab, namesake, shop

__all__ = ["aws", "lab", "namesake", "shop"]


def test_a_teardown_names_the_bucket_and_its_copy_also_when_it_is_repeated(shop, namesake):
    shop.copy()
    shop("s3").put_object(Bucket=shop.bucket, Key="backup", Body=b"x")
    (copy,) = backup_removal.remove(shop, shop.owner, shop.name)["copies"]

    for known in ({"copy": copy}, {"copy_region": COPIES}):
        request = remains.Request("none", in_use=list(remains.FINDERS), **known)
        first, second = remains.remains(shop, shop.owner, request)
        assert (shop.bucket in first, copy in second) == (True, True)
        assert remains.remains(namesake, namesake.owner, request) == []
