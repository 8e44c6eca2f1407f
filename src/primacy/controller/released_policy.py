"""Lets a run continue, with a warning, without the permissions that a released controller's policy lacks.

Those are for tags, and for changes that no release made. A resource whose tags are hidden is ours only if
something other than its name shows it (docs/reference/ownership.md).
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeVar

from primacy.controller import program
from primacy.controller.aws import DENIED, unless
from primacy_base.common.errors import Failure
from primacy_base.common.ownership import Owner

Answer = TypeVar("Answer")


def if_allowed(call: Callable[[], Answer], action: str, consequence: str) -> Answer | None:
    """Return the call's result. If `action` is denied, warn of the `consequence` and return None."""
    answer = unless(lambda: (call(),), *DENIED)
    if answer is not None:
        return answer[0]

    message = f"your AWS identity is denied {action}, so {consequence}."
    program.warn(Failure("PolicyOutdated", message, "grant what `primacy iam-policy` prints."))
    return None


def tag(owner: Owner, call: Callable[[], Answer], action: str, kinds: str) -> Answer | None:
    """Make a call that writes tags. A denial returns None, unless the inventory asks for `primacy_tags`."""
    if owner.custom_tags:
        return call()
    return if_allowed(call, action, f"{kinds} get no tags")
