"""Tags decide whose a resource is."""

import pytest

from primacy_base.common.ownership import Owner, Resource, Standing

SHOP = Owner("shop", "eu-central-1", {"team": "payments"})


def resource(tags, **fields):
    return Resource("IAM role", "shop-db", tags, print, **fields)


@pytest.mark.parametrize(
    ("tags", "standing"),
    [
        ({"primacy:cluster": "shop", "primacy:region": "eu-central-1"}, Standing.OURS),
        ({"primacy:cluster": "shop"}, Standing.OURS),
        ({"primacy:cluster": "shop", "primacy:region": "eu-west-1"}, Standing.FOREIGN),
        ({"primacy:cluster": "crm"}, Standing.FOREIGN),
        ({"Name": "shop"}, Standing.FOREIGN),
        ({"primacy:cluster": "shop", "primacy:used-by:crm": "eu-central-1"}, Standing.SHARED),
    ],
)
def test_the_cluster_and_region_tags_decide_ownership(tags, standing):
    assert SHOP.standing(tags) is standing


def test_a_released_resource_of_another_region_is_foreign_and_gets_no_tags():
    role = resource({"primacy:cluster": "shop"}, implied_tags={"primacy:region": "eu-west-1"})

    assert (role.standing(SHOP), role.missing_tags(SHOP)) == (Standing.FOREIGN, {})


def test_a_released_resource_gets_the_region_and_the_custom_tags():
    missing = resource({"primacy:cluster": "shop", "team": "sales"}).missing_tags(SHOP)

    assert missing == {"primacy:region": "eu-central-1", "team": "payments"}


def test_a_shared_resource_keeps_the_values_that_another_cluster_gave_it():
    tags = {"primacy:used-by:shop": "eu-central-1", "primacy:used-by:crm": "eu-central-1", "team": "sales"}

    assert resource(tags, may_be_shared=True).missing_tags(SHOP) == {}


def test_a_cluster_of_the_same_name_in_another_region_is_another_user():
    assert SHOP.other_users({"primacy:used-by:shop": "eu-west-1"}) == ["shop"]
    assert SHOP.other_users({"primacy:used-by:shop": "eu-central-1"}) == []
