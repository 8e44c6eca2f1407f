"""Collects what a controller program changes, and what it leaves although the inventory differs.

`program.run` adds both to the result, for `--diff` and `primacy plan`. Never pass a secret.
Each thread has its own records; `threads.each` passes them on to its caller.
"""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:  # some programs do not use AWS
    from botocore.hooks import BaseEventHooks
    from botocore.model import OperationModel

ABSENT, PRESENT = "absent", "present"
READING = ("Describe", "Get", "List", "Head")  # the prefixes of AWS's operations
OF_CREDENTIALS = (
    "signin",
    "sso",
    "sso-oidc",
    "sts",
)  # botocore calls these services through the same session

Records = dict[str, list[dict[str, Any]]]  # by the field of the result: `diff` or `drift`


class _OfThread(threading.local):
    def __init__(self) -> None:
        self.records: Records = {}


_own = _OfThread()


def add(records: Records) -> None:
    for field, entries in records.items():
        _own.records.setdefault(field, []).extend(entries)


def change(name: str, attribute: str, old: object, new: object) -> None:
    """Record that an attribute of the object `name` changes. None is a value that is not set."""
    headers = {"before_header": name, "after_header": name}
    add({"diff": [{**headers, "before": {attribute: old}, "after": {attribute: new}}]})


def creation(name: str, detail: str = PRESENT) -> None:
    change(name, "state", ABSENT, detail)


def deletion(name: str) -> None:
    change(name, "state", PRESENT, ABSENT)


def drift(name: str, attribute: str, value: str, remedy: str) -> None:
    """Record something that the inventory does not have, and that stays."""
    add({"drift": [{"object": name, "attribute": attribute, "value": value, "remedy": remedy}]})


def take() -> Records:
    """Return the fields for the program's result, and forget them."""
    records, _own.records = _own.records, {}
    return records


class WouldChange(BaseException):
    """No handler of AWS's errors may catch it."""


@contextmanager
def until_first_change(name: str, *hooks: BaseEventHooks) -> Iterator[list[str]]:
    """Preview steps that depend on one another's results. Yields a list that gets `name` if one is due.

    `hooks` are the events of the steps' clients, or of the session that builds them. They may only read.
    Threads within such a block each enter one of their own, without `hooks`.
    """

    def refuse(model: OperationModel, **_: object) -> None:
        gets_credentials = model.service_model.service_name in OF_CREDENTIALS
        if not (model.name.startswith(READING) or gets_credentials):
            raise WouldChange(model.name)

    for events in hooks:
        events.register("before-call", refuse)
    changed: list[str] = []
    try:
        yield changed
    except WouldChange as refused:
        change(name, "state", "outdated", f"updated, beginning with {refused}")
        changed.append(name)
    finally:
        for events in hooks:
            events.unregister("before-call", refuse)
