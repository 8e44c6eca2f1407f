"""The result of one test. A difference fails the playbook only if the cluster depends on the behaviour."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Result:
    behaviour: str
    as_assumed: bool | None  # None: it could not be tried
    found: str
    means: str = ""  # the consequence of a difference
    is_required: bool = False  # a feature of this inventory does not work without it
