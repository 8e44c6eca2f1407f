"""Programs that share a process overlap, and one that fails hides nothing of the others."""

from __future__ import annotations

import sys
import threading
from collections.abc import Callable
from types import SimpleNamespace

import pytest
from botocore.exceptions import ClientError

from primacy.controller import together
from primacy_base.common.errors import Failure

Install = Callable[..., dict[str, dict[str, str]]]


@pytest.fixture
def stage(monkeypatch: pytest.MonkeyPatch) -> Install:
    """Returns a function that installs programs by name, and returns a stage of them."""

    def install(**mains: Callable[..., object]) -> dict[str, dict[str, str]]:
        for name, main in mains.items():
            monkeypatch.setitem(sys.modules, f"primacy.controller.{name}", SimpleNamespace(main=main))
        return {name: {"cluster": "shop"} for name in mains}

    return install


def changes(**_: object) -> dict[str, object]:
    return {"changed": ["shop-db"]}


def refuses(**_: object) -> None:
    raise Failure("KmsKeyUnavailable", "no key.")


def is_denied(**_: object) -> None:
    raise ClientError({"Error": {"Code": "AccessDenied"}}, "CreateBucket")


def test_the_programs_of_a_stage_overlap(stage: Install) -> None:
    both = threading.Barrier(2)

    def meets(**_: object) -> dict[str, object]:
        both.wait(60)
        return {"changed": True}

    assert together.main([stage(key=meets, table=meets)], dry=False)["changed"] == ["key", "table"]


@pytest.mark.parametrize(("dry", "notes"), [(False, ["This step has changed: shop-db."]), (True, [])])
def test_every_failure_of_a_stage_is_reported_with_the_others_changes(
    stage: Install, dry: bool, notes: list[str]
) -> None:
    stages = [stage(key=refuses, roles=changes, bucket=is_denied), stage(copy=lambda **_: pytest.fail("ran"))]

    with pytest.raises(ExceptionGroup) as raised:
        together.main(stages, dry=dry)

    key, bucket = map(str, raised.value.exceptions)
    assert key == "KmsKeyUnavailable: no key."
    assert bucket.startswith("ControllerProgramFailed: bucket: An error occurred (AccessDenied)")
    assert getattr(raised.value, "__notes__", []) == notes
