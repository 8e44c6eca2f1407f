"""The gate: an nftables table that controls who can reach PostgreSQL (G1 to G7).

Invariant: no packet passes after the latest `deadline`, even if this process is suspended between any two
lines. The element's timeout counts from when the kernel accepted it, the absolute bound never moves, and the
clock is read again afterwards.
"""

from __future__ import annotations

import contextlib
import ipaddress
import re
import threading
from collections.abc import Callable
from typing import Any, Protocol

from failover_agent.adapters.linux.gate_netlink import GateKernel, GateWatch
from failover_agent.adapters.linux.gate_table import (
    OPEN_SET,
    PASSING_CHAIN,
    TABLE,
    GatePlan,
    changes_text,
    table_text,
)
from failover_agent.adapters.linux.nft_command import nft
from failover_agent.errors import GateFailed
from failover_agent.ports import Clock
from primacy_base.common import programs, sockets

NFT_TIMEOUT_S = 5.0
# If opening took longer, the element would outlive its deadline, so it is written again (L5: gate latency).
LATENCY_S = 0.1
RECHECK_S = 30.0  # the kernel reports every change; this is the fallback

_HINT_RELOAD = "Run `nft -f /etc/failover-agent/gate.nft`, and check `nft list table inet failover_gate`."
_HINT_INSTALL = "Check that nftables is installed. If it is, this host stalled for too long."


class Kernel(Protocol):
    """The kernel operations that a refresh needs: GateKernel's netlink, or a simulated table."""

    @property
    def port_id(self) -> int: ...

    def open(self, port: int, timeout_ms: int, until_wall_ns: int) -> None: ...

    def shut(self) -> None: ...


class NftGate:
    """Implements `ports.Gate`."""

    def __init__(self, plan: GatePlan, clock: Clock, kernel: Kernel | None = None) -> None:
        self._plan = plan
        self._members = frozenset(str(ipaddress.ip_address(member)) for member in plan.members)
        self._clock = clock
        self._lock = threading.RLock()
        self._kernel = kernel or GateKernel()
        self._ours: set[int] = {self._kernel.port_id}
        self._as_written: str | None = None  # the table in nft's own spelling
        self._checked_at = -RECHECK_S
        self._whole = False
        self._destroys: bool | None = None  # a property of the kernel: asked once

    def open_until(self, deadline: float) -> None:
        with self._lock:
            self._put(deadline)
            if self._clock.now() >= deadline:
                self.shut()
                raise GateFailed(
                    "the gate was opened too late and is closed again",
                    hint="This host stalled for longer than the lease, or was overloaded: check its load.",
                )

    def _put(self, deadline: float) -> None:
        for _attempt in range(2):
            begun = self._clock.now()
            left_s = deadline - begun
            left_ms = int(left_s * 1000)
            if left_ms <= 0:
                self.shut()
                raise GateFailed(
                    f"the gate was not opened: the lease expired {-left_s:.3f} s ago",
                    hint="This host stalled or was overloaded: check its load.",
                )
            until_wall_ns = int((self._clock.wall() + left_s) * 1e9)
            try:
                self._kernel.open(self._plan.port, left_ms, until_wall_ns)
            except OSError as error:
                raise GateFailed(
                    f"the kernel refused to open the gate: {error}", hint=_HINT_RELOAD
                ) from error
            if self._clock.now() - begun <= LATENCY_S:
                return

    def shut(self) -> None:
        with self._lock:
            try:
                self._kernel.shut()
            except OSError:
                # If the table is gone, everything is open: restore it in its closed form.
                self.restore()

    def end_sessions(self) -> int:
        return self._destroy(frozenset())

    def disconnect_clients(self) -> int:
        return self._destroy(self._members)

    def _destroy(self, spare: frozenset[str]) -> int:
        try:
            return sockets.destroy(self._plan.port, spare=spare)
        except sockets.NotDestroyable as error:
            raise GateFailed(
                f"cannot terminate sessions on port {self._plan.port}, gate stays closed: {error.strerror}",
                hint="Use a kernel with CONFIG_INET_DIAG_DESTROY=y (Debian's and Amazon's have it).",
            ) from error
        except OSError as error:
            raise GateFailed(
                f"sessions on port {self._plan.port} could not be terminated: {error}",
                hint="The agent needs CAP_NET_ADMIN and AF_NETLINK.",
            ) from error

    def can_end_sessions(self) -> bool:
        if self._destroys is None:
            self._destroys = sockets.can_destroy()
        return self._destroys

    def intact(self) -> bool:
        """True if the table is as written. Without a change event, nft runs only every RECHECK_S."""
        with self._lock:
            now = self._clock.now()
            if self._whole and now - self._checked_at < RECHECK_S:
                return True
            if self._as_written is None:
                self._as_written = _spelled_by_nft(table_text(self._plan))
            listed = _nft("-sn", "list", "table", *TABLE.split())
            self._whole = listed.ok and _without_opening(listed.out) == self._as_written
            self._checked_at = now
            return self._whole

    def restore(self) -> None:
        with self._lock:
            self._load(table_text(self._plan))
            self._whole = True
            self._checked_at = self._clock.now()

    def watch(self, disturbed: Callable[[], None]) -> None:
        # Apply members and addresses added since the previous run. Reloading would close the gate briefly.
        with contextlib.suppress(GateFailed):  # the table is missing or different: `intact` detects that
            self._load(changes_text(self._plan))
        changes = GateWatch(but_by=self._kernel.port_id).changes()

        def listen() -> None:
            for touched in changes:
                if touched.by not in self._ours:
                    self._whole = False
                    disturbed()

        threading.Thread(target=listen, name="gate-watch", daemon=True).start()

    def _load(self, text: str) -> None:
        done = _nft("-f", "-", stdin=text, on_start=self._ours.add)
        if not done.ok:
            raise GateFailed(f"nft refused the gate's table: {done.error_line()}", hint=_HINT_RELOAD)


# The first needs no capability that the unit drops; the second is for kernels without user namespaces.
_ASIDE: tuple[tuple[str, ...], ...] = (
    ("setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "unshare", "-Ur", "--net"),
    ("unshare", "--net"),
)


def _nft(*args: str, **options: Any) -> programs.Finished:
    return nft(*args, error=GateFailed, hint=_HINT_INSTALL, timeout_s=NFT_TIMEOUT_S, **options)


def _spelled_by_nft(text: str) -> str:
    """Return `text` as this host's nft lists it, by loading it in a temporary network namespace."""
    for aside in _ASIDE:
        listed = _nft(f"nft -f - && nft -sn list table {TABLE}", program=(*aside, "sh", "-c"), stdin=text)
        if listed.ok:
            return _without_opening(listed.out)
    raise GateFailed(
        "nft cannot load the gate's table in a temporary network namespace",
        hint="Use nftables 1.0.6 or later; the agent's unit must allow user and network namespaces.",
    )


def _without_opening(listing: str) -> str:
    """Strip what each refresh changes from a listing: the element of `open` and the rule of `passing`."""
    listing = re.sub(
        rf"(\tset {OPEN_SET} \{{\n.*?\n\t\}})", _without_elements, listing, count=1, flags=re.DOTALL
    )
    return re.sub(rf"(\tchain {PASSING_CHAIN} \{{\n).*?(\t\}})", r"\1\2", listing, count=1, flags=re.DOTALL)


def _without_elements(block: re.Match[str]) -> str:
    return re.sub(r"\n\s*elements = \{[^}]*\}", "", block.group(1))
