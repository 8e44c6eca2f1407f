"""The settings of governed accounts are read as people type them."""

from __future__ import annotations

import pytest
import yaml

from primacy.controller import images
from primacy_base.inventory import variables


def problems(text: str) -> list[str]:
    return [message.partition(":")[0] for message in variables.problems(yaml.safe_load(text), {})]


@pytest.mark.parametrize(
    "tags",
    [
        "{cost-center: 4711, backup: yes, 2026: budget, since: 2026-01-31}",
        "{Cost Center: R+D / Süd, 部門: 決済, owner: a.b@example.com, name: shop, 'acme:env': 'a=b'}",
        f"{{{'k' * 128}: {'ü' * 256}}}",
        str({f"k{number}": "v" for number in range(40)}),
    ],
)
def test_tags_that_every_service_takes_are_accepted(tags: str) -> None:
    assert problems(f"primacy_tags: {tags}") == []


@pytest.mark.parametrize(
    "tags",
    [
        *(
            f"{{'{key}': x}}"
            for key in ("Name", "primacy", "primacy:role", "Primacy:x", "AWS:x", "", " a", "k" * 129)
        ),
        *(
            f"{{a: {value}}}"
            for value in ("1.10", "null", "''", "[b]", "R&D", "'b, c'", "🙂", "aws:x", "v" * 257)
        ),
        "{on: call}",
        "{team: a, Team: b}",
        str({f"k{number}": "v" for number in range(41)}),
    ],
)
def test_other_tags_are_refused(tags: str) -> None:
    assert problems(f"primacy_tags: {tags}") == ["TagRefused"]


@pytest.mark.parametrize(
    ("name", "right", "wrong"),
    [
        ("primacy_iam_prefix", "shop-eu-west-1", "shop/eu"),
        ("primacy_iam_prefix", "2026", "null"),
        ("primacy_iam_path", "/teams/db/", "teams/db"),
        ("primacy_iam_path", "/", "/aws-service-role/"),
        ("primacy_iam_boundary", "arn:aws:iam::123456789012:policy/a/Boundary", "Boundary"),
        ("primacy_iam_policies", "['arn:aws:iam::aws:policy/AmazonSSMManagedInstanceCore']", "[AmazonSSM]"),
        ("primacy_security_group_ids", "[sg-0123456789abcdef0]", "[default]"),
        ("primacy_image_id", "''", "debian-13"),
        ("primacy_instance_types", "{db: m7i.large}", "{app: t3.small}"),
    ],
)
def test_a_value_of_the_wrong_form_is_refused(name: str, right: str, wrong: str) -> None:
    assert (problems(f"{name}: {right}"), problems(f"{name}: {wrong}")) == ([], ["InventoryRefused"])


@pytest.mark.parametrize(
    ("image", "system"),
    [
        ({"Name": "al2023-ami-2023.6"}, "al2023"),
        ({"Name": "golden", "PlatformDetails": "Red Hat Enterprise Linux"}, "Red Hat"),
        ({"Name": "debian-13-built-on-ubuntu", "PlatformDetails": "Linux/UNIX"}, ""),
        ({"Name": "almanac-base"}, ""),
    ],
)
def test_an_ami_is_refused_only_if_it_names_another_system(image: dict[str, str], system: str) -> None:
    assert images.other_system(image) == system
