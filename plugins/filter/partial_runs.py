"""A filter that refuses the options with which a run would skip its first checks and the playbook lock."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from ansible import context
from ansible.errors import AnsibleError

RUNS_NOTHING = ("syntax", "listhosts", "listtasks", "listtags")


def unless_skipped(play_name: str, play_hosts: Sequence[str], may_skip: bool = False) -> str:
    """Return the name of a play on the controller, or end the run if an option would skip its tasks.

    No task can do this, because the same options would skip it.
    """
    options = context.CLIARGS
    if may_skip or any(options.get(name) for name in RUNS_NOTHING):
        return play_name
    if not play_hosts:
        option, hint = "--limit", f"add the controller, as in --limit 'localhost,{options.get('subset')}'"
    elif options.get("start_at_task"):
        option, hint = "--start-at-task", "run the playbook from its start; it repeats nothing that is done"
    elif {"always", "tagged"} & set(options.get("skip_tags") or ()):
        option, hint = "--skip-tags", "do not skip the tags `always` and `tagged`"
    else:
        return play_name
    raise AnsibleError(
        f"PartialRunRefused: {option} would skip the check that the inventory reaches only its own cluster."
        f" Nothing was changed. HINT: {hint}. To run without that check and without the playbook lock, add"
        " -e check_may_be_skipped=true."
    )


class FilterModule:
    """Ansible's entry point for this filter."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        return {"unless_skipped": unless_skipped}
