"""An inventory is refused if its instances or its secrets directory are another cluster's."""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.primacy.primacy.plugins.filter import inventory as filters

from primacy.cli.cluster import inventory
from primacy.cli.console.errors import Failure
from primacy.controller.partner import shared_secrets
from primacy.controller.secret_store import directory
from primacy_base.inventory import identity

pytestmark = pytest.mark.needs("openssl")

HERE, THERE = "eu-central-1", "eu-west-1"
SHOP = {"cluster": "shop", "region": HERE}
# What each kind of directory has, beside a CA that was made for the cluster `first`.
WITH_REGION = {
    "recorded": {"cluster.json": json.dumps(SHOP)},
    "working copy": {"stored.json": json.dumps({"secret": f"{HERE} primacy/shop/controller"})},
    "paired": {"pair.json": json.dumps({"own": SHOP, "partner": {"cluster": "first", "region": THERE}})},
}
KINDS = WITH_REGION | {"former standby": {"cluster-name": "shop\n"}}


def authority(place: Path, cluster: str) -> Path:
    """Create the CA as every release has."""
    place.mkdir(parents=True, exist_ok=True)
    words = "openssl req -x509 -newkey ed25519 -nodes -keyout ca.key -out ca.crt -subj"
    subprocess.run([*words.split(), f"/CN={cluster} cluster authority"], cwd=place, check=True)
    return place


def secrets(place: Path, kind: str) -> Path:
    for name, text in KINDS[kind].items():
        (place / name).write_text(text)
    return authority(place, "first")


def node(cluster: str, region: str, place: Path | str = "", **more: Any) -> dict[str, Any]:
    named = {"primacy_cluster": cluster, "primacy_region": region, "primacy_secrets_dir": str(place)}
    return {"group_names": ["db"], **named, **more}


def refused(hosts: dict[str, Any], *may_differ: str) -> list[str]:
    return [str(one).split()[1] for one in identity.refusals(hosts, may_differ)]


@pytest.mark.parametrize("kind", KINDS)
def test_a_directory_serves_only_the_name_that_it_records(tmp_path: Path, kind: str) -> None:
    place = secrets(tmp_path, kind)

    assert refused({"db1": node("shop", HERE, place)}) == []
    assert refused({"db1": node("first", HERE, place)}) == ["primacy_cluster"]


@pytest.mark.parametrize("kind", WITH_REGION)
def test_a_copy_with_the_same_name_in_another_region_is_refused(tmp_path: Path, kind: str) -> None:
    assert refused({"db1": node("shop", THERE, secrets(tmp_path, kind))}) == ["primacy_region"]


@pytest.mark.parametrize("name", ["shop", "a" * 30])
def test_a_released_directory_is_known_by_its_ca_wherever_it_is_moved(tmp_path: Path, name: str) -> None:
    place = authority(tmp_path / "old", name).rename(tmp_path / "new")
    (place / "cluster.json").write_text("{damaged")

    assert refused({"db1": node(name, HERE, place)}) == []
    assert refused({"db1": node("staging", HERE, place)}) == ["primacy_cluster"]


def test_a_directory_without_keys_belongs_to_no_cluster(tmp_path: Path) -> None:
    (tmp_path / "cluster.json").write_text(json.dumps(SHOP))

    assert refused({"db1": node("staging", THERE, tmp_path)}) == []


def test_the_user_can_claim_the_secrets_but_never_the_instances(tmp_path: Path) -> None:
    copy = node("staging", HERE, secrets(tmp_path, "recorded"))

    assert refused({"db1": copy}, "primacy_region") == ["primacy_cluster"]
    assert refused({"db1": copy}, "primacy_cluster") == []
    assert refused({"db1": copy | {"ec2_tags": {"primacy:cluster": "shop"}}}, "primacy_cluster")


@pytest.mark.parametrize(
    ("cluster", "region", "expected"),
    [("shop", HERE, []), ("staging", HERE, ["primacy_cluster"]), ("shop", THERE, ["primacy_region"])],
)
def test_the_controllers_name_and_region_are_compared_with_every_instance(
    cluster: str, region: str, expected: list[str]
) -> None:
    launched = node("shop", HERE, ec2_tags={"primacy:cluster": "shop"}, primacy_az=f"{HERE}a")

    assert refused({"localhost": node(cluster, region), "db1": launched}) == expected


@pytest.mark.parametrize(
    ("certified", "tagged", "expected"),
    [("i-1", "staging", []), ("i-2", "staging", ["primacy_cluster"]), ("i-1", "shop", ["primacy_cluster"])],
)
def test_copied_secrets_serve_the_cluster_whose_nodes_they_have_certified(
    tmp_path: Path, certified: str, tagged: str, expected: list[str]
) -> None:
    (authority(tmp_path, "shop") / "nodes").mkdir()
    (tmp_path / "nodes/db1.instance").write_text(certified)
    launched = {"ec2_tags": {"primacy:cluster": tagged}, "primacy_instance": {"id": "i-1"}}

    assert refused({"db1": node("staging", HERE, tmp_path, **launched)}) == expected


def test_a_command_refuses_another_clusters_instances_and_secrets(tmp_path: Path) -> None:
    for values in (
        node("staging", HERE, ec2_tags={"primacy:cluster": "shop"}),
        node("staging", HERE, authority(tmp_path, "shop")),
    ):
        with pytest.raises(Failure, match="ChangeRefused"):
            inventory.parse({"db1": values})


@pytest.mark.needs("git")
def test_git_ignores_a_standbys_first_secrets_and_no_local_file_is_packed(tmp_path: Path) -> None:
    subprocess.run(["git", "init", "-q", tmp_path], check=True)
    place = tmp_path / ".secrets"

    shared_secrets.write(place, {"ca.key": b"key"})
    (place / "cluster.json").write_text(json.dumps(SHOP))

    assert subprocess.check_output(["git", "status", "--porcelain"], cwd=tmp_path) == b""
    assert set(directory.read(place)) == {"ca.key"}
    by_a_release = {name: directory.Entry(0o600, b"x") for name in ("ca.key", ".gitignore", "cluster.json")}
    assert set(directory.unpack(directory.pack(by_a_release))) == {"ca.key"}


def test_verify_account_says_how_to_install_pyjwt() -> None:
    hidden = "import runpy, sys; sys.modules['jwt'] = None; runpy.run_module(sys.argv[1], None, '__main__')"

    done = subprocess.run(
        [sys.executable, "-c", hidden, "primacy.controller.verify_account"],
        input="{}",
        capture_output=True,
        text=True,
    )

    assert done.stderr.startswith("PackageMissing")
    assert "pip install pyjwt" in done.stderr


@pytest.mark.parametrize("typed", ["a,b", "a, b", " a b,", ["a", "b"], [["a"], "b", None], ["a,b"]])
def test_names_may_be_typed_as_text_or_as_a_list(typed) -> None:
    assert filters.listed_names(typed) == ["a", "b"]
