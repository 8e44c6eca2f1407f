"""Finds the VPC and what is in it."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from primacy.ownership.rule import Owner, Resource


def resources(client: Callable[..., Any], owner: Owner, request: dict[str, Any]) -> Iterator[Resource]:
    yield from ()
