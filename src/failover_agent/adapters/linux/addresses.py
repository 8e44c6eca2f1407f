"""Binds virtual IPs, each as a /32, to a dummy interface, or to lo on a kernel without the dummy driver.

The network helpers of cloud images (cloud-init, netplan, nm-cloud-setup) remove unknown addresses from real
interfaces. The kernel still notifies us of every change. The loopback interface works too, only less visibly.
"""

from __future__ import annotations

import contextlib
import socket
import threading
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from failover_agent.adapters.linux import forwarding, rtnetlink
from failover_agent.adapters.linux.nft_command import nft
from failover_agent.adapters.linux.unanswered_syns import UnansweredSyns
from failover_agent.core.network.forwarding import Forwarding
from failover_agent.errors import VipNotBound
from primacy_base.common import programs, sockets

INTERFACE = "primacy-vip"
LOOPBACK = "lo"
IP_TIMEOUT_S = 3.0
RECHECK_S = 10.0  # even without a notification from the kernel

_HINT = "The agent must run as root; check `ip address`."
_NFT_HINT = (
    "Sessions end when their address moves, and new ones wait for the route. The kernel needs nft_socket,"
    " nft_dup_ipv4, nft_nat, nft_log and nfnetlink_log."
)
_NO_DUMMY = ("Unknown device type", "Operation not supported", "not supported")


class DummyAddresses:
    """Implements `ports.Addresses`."""

    def __init__(self, interface: str = INTERFACE) -> None:
        self._interface = interface
        self._lock = threading.Lock()
        self._news: rtnetlink.AddressEvents | None = None
        self._found: dict[str, list[str]] | None = None  # as last listed
        self._found_at = 0.0
        self._has_no_dummy = False
        self._loaded: dict[str, tuple[tuple[Forwarding, ...], float]] = {}  # each table's plans, and when
        self._unanswered: UnansweredSyns | None = None

    def bind(self, vip: str) -> None:
        if vip in self.bound():
            return
        device = self._device()
        self._change(rtnetlink.add, vip, device, "added to")
        if vip not in self.bound():
            raise VipNotBound(f"{vip} was added to {device} but is missing", hint=_HINT)

    def _device(self) -> str:
        """Create and bring up the dummy interface. Returns its name, or lo if the kernel has no driver."""
        if self._has_no_dummy:
            return LOOPBACK
        if self._interface in _links() and _is_up(self._interface):
            return self._interface
        done = self._run("link", "add", self._interface, "type", "dummy")
        if not done.ok and any(phrase in done.err for phrase in _NO_DUMMY):
            self._has_no_dummy = True
            return LOOPBACK
        if not done.ok and "File exists" not in done.err:
            raise VipNotBound(f"{self._interface} cannot be created: {done.error_line()}", hint=_HINT)
        self._ip("link", "set", self._interface, "up")
        return self._interface

    def unbind(self, vip: str) -> None:
        for device in self._where().get(vip, ()):
            self._change(rtnetlink.remove, vip, device, "removed from")
        if vip in self.bound():
            raise VipNotBound(f"{vip} was removed but is still bound", hint=_HINT)

    def _change(self, how: Callable[[str, int], None], vip: str, device: str, what: str) -> None:
        try:
            how(vip, socket.if_nametoindex(device))
        except OSError as error:
            raise VipNotBound(f"{vip} cannot be {what} {device}: {error}", hint=_HINT) from error
        with self._lock:
            self._found = None  # the kernel reports a new IPv6 address with a slight delay

    def bound(self) -> frozenset[str]:
        return frozenset(self._where())

    def is_in_use(self, vip: str) -> bool:
        try:
            return bool(sockets.ends_at(frozenset({vip})))
        except OSError as error:
            raise VipNotBound(f"cannot list the connections at {vip}: {error}", hint=_HINT) from error

    def forward(self, plans: tuple[Forwarding, ...]) -> None:
        self._load(forwarding.TABLE, forwarding.table_text, plans)

    def forward_writer(self, plans: tuple[Forwarding, ...]) -> None:
        if self._unanswered is None:
            try:
                self._unanswered = UnansweredSyns()
            except OSError as error:
                raise VipNotBound(f"cannot watch for unanswered SYNs: {error}", hint=_NFT_HINT) from error
            self._unanswered.start()

        self._load(forwarding.WRITER_TABLE, forwarding.writer_table_text, plans)

    def _load(
        self, table: str, text_of: Callable[[Sequence[Forwarding]], str], plans: tuple[Forwarding, ...]
    ) -> None:
        now = time.monotonic()
        loaded, loaded_at = self._loaded.get(table, (None, 0.0))
        if plans == loaded and now < loaded_at + forwarding.RELOAD_S:
            return

        done = nft("-f", "-", stdin=text_of(plans), error=VipNotBound, hint=_NFT_HINT, timeout_s=IP_TIMEOUT_S)
        if not done.ok:
            raise VipNotBound(f"nft refused table {table}: {done.error_line()}", hint=_NFT_HINT)
        self._loaded[table] = (plans, now)

    def _where(self) -> dict[str, list[str]]:
        """Return the interfaces that have each address, considering only the dummy interface and lo."""
        with self._lock:
            try:
                self._news = self._news or rtnetlink.AddressEvents()
                changed = self._news.came()
            except OSError as error:
                raise VipNotBound(f"cannot watch for address changes: {error}", hint=_HINT) from error
            now = time.monotonic()
            if changed or self._found is None or now - self._found_at >= RECHECK_S:
                self._found = None  # stays None if listing fails
                self._found = self._list()
                self._found_at = now
            return self._found

    def _list(self) -> dict[str, list[str]]:
        try:
            names = {index: name for name, index in _links().items()}
            listed = rtnetlink.addresses()
        except OSError as error:
            raise VipNotBound(f"cannot list addresses: {error}", hint=_HINT) from error
        found: dict[str, list[str]] = {}
        for one in listed:
            name = names.get(one.index, "")
            if one.is_global and name in (self._interface, LOOPBACK):
                found.setdefault(one.address, []).append(name)
        return found

    def _ip(self, *args: str) -> None:
        done = self._run(*args)
        if not done.ok:
            raise VipNotBound(f"ip {' '.join(args)}: {done.error_line()}", hint=_HINT)

    def _run(self, *args: str) -> programs.Finished:
        try:
            return programs.run(("ip", *args), timeout_s=IP_TIMEOUT_S)
        except (programs.TookTooLong, OSError) as error:
            raise VipNotBound(f"ip {' '.join(args)}: {error}", hint=_HINT) from error


def _links() -> dict[str, int]:
    return {name: index for index, name in socket.if_nameindex()}


def _is_up(interface: str) -> bool:
    """True if IFF_UP, the lowest flag bit, is set. An unreadable interface counts as down."""
    with contextlib.suppress(OSError, ValueError):
        return bool(int(Path(f"/sys/class/net/{interface}/flags").read_text(), 16) & 1)
    return False
