"""Keeps the roles from before a restore in a state file, until the restored data has them (B1).

The file is read once, at the start, so that an ordinary promotion does no I/O for it. Its `key` names the
data that it is meant for: the `left` of an in-place restore, or the system identifier to which a major
upgrade goes back (`primacy.node.upgrade.carry_over`). Afterwards only its `findings` remain.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from failover_agent.core.backup.restoring import ROLES_STATE_FILE, Restoring
from failover_agent.errors import AgentError, RestoreRefused
from failover_agent.journal import Journal
from failover_agent.killpoints import crash_point
from failover_agent.ports import InPlaceRestore, Progress, StateFiles

_SKIPPED = (
    "the roles were not carried over ({}), so replaced passwords, ended logins and revoked memberships work"
    " again. Now run `primacy apply` on the controller for the declared roles, and use ALTER ROLE for"
    " others. Subscriptions and logical slots may still be active, and would skip rows: drop them, and set"
    " them up again"
)


class SavedRoles:
    def __init__(self, state_files: StateFiles, server: InPlaceRestore, journal: Journal) -> None:
        self._state_files = state_files
        self._server = server
        self._journal = journal
        self.saved: Mapping[str, Any] = state_files.load(ROLES_STATE_FILE) or {}
        self.is_applied = False  # to the server that runs now
        self.blocked = ""  # why they keep failing, and no client is admitted
        self.accepts_old = False  # the operator has since said that the restored ones will do

    def read(self, key: str, *, restores_roles: bool = False) -> None:
        """Save this server's roles. Raises AgentError, but not for damaged catalogs if `restores_roles`."""
        try:
            before = self._server.current_roles()
        except AgentError as error:
            if not restores_roles:
                raise RestoreRefused(
                    f"the current roles cannot be read ({error.args[0]}), so old passwords would work again."
                    " To accept that, add --restore-roles",
                    hint="Nothing was changed.",
                ) from error
            before = {"why": str(error.args[0])}
        self.save({"key": key, "before": before})

    def save(self, saved: Mapping[str, Any]) -> None:
        """Raises AgentError."""
        self._state_files.save(ROLES_STATE_FILE, saved)
        self.saved = saved

    def is_due(self, request: Restoring | None, system_identifier: str) -> bool:
        """True if the server's data was restored, and does not have the saved roles yet."""
        if request is not None and request.step == "ready":
            return not self.is_applied
        return "before" in self.saved and self.saved.get("key") == system_identifier

    def may_be_old(self, request: Restoring | None) -> bool:
        """True if the operator lets the roles return to those of the restored data."""
        if request is not None and request.step == "ready":
            return request.restores_roles or self.accepts_old
        return bool(self.saved.get("restores_roles")) or self.accepts_old

    def apply(
        self, request: Restoring | None, system_identifier: str, progress: Progress = lambda _: None
    ) -> None:
        """Give the promoted server the saved roles, if they are due. Raises AgentError."""
        if not self.is_due(request, system_identifier):
            return

        if request is not None and request.step == "ready" and self.saved.get("key") != request.left:
            self.saved = {"key": request.left}  # the file was lost

        before = self.saved.get("before", {})
        self._server.reapply_roles(before, not self.may_be_old(request), self._save_findings, progress)
        crash_point("carried-before-done")
        self._finish(request)

    def skip(self, request: Restoring | None, why: str) -> None:
        """Let clients in without the saved roles, and record what that means. Raises AgentError."""
        self.save({**self.saved, "findings": [_SKIPPED.format(why)]})
        self._finish(request)

    def _finish(self, request: Restoring | None) -> None:
        self.blocked = ""
        self.accepts_old = False
        for finding in self.saved["findings"]:
            self._journal.event("after-restore", finding=finding)
        if request is not None and request.step == "ready":
            self.is_applied = True
        else:
            self.end()

    def end(self) -> None:
        """Forget the verifiers. Raises AgentError."""
        if "before" in self.saved:
            self.save({name: value for name, value in self.saved.items() if name != "before"})

    def _save_findings(self, findings: Sequence[str]) -> None:
        """Keep the earlier ones: a repetition does not find what is done."""
        every = list(dict.fromkeys([*self.saved.get("findings", ()), *findings]))
        if every != self.saved.get("findings"):
            self.save({**self.saved, "findings": every})
