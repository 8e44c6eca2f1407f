"""Checks that a NAT instance forwards, before routes point to it."""

from __future__ import annotations

from typing import Any

from ..common.errors import Failure
from ..common.wait import poll
from .system import run

BOOT_S = 120.0  # SSH may answer before the rules are loaded


def require_forwarding(host: str, has_booted: bool = False) -> dict[str, Any]:
    """Raise Failure unless this host forwards and masquerades."""
    run("sync")  # nothing else does, and an early power loss can leave the nft binary empty
    for _ in poll(BOOT_S if has_booted else 0, 1):
        forwards = run("cat", "/proc/sys/net/ipv4/ip_forward").out.strip()
        rules = run("sh", "-c", "nft list chain inet primacy_nat out")  # a shell reports a broken nft too
        if forwards == "1" and "masquerade" in rules.out:
            return {}

    message = f"{host} has ip_forward '{forwards}' (expected 1) and the rules '{rules.out}' {rules.err}."
    raise Failure("NatNotLive", message, "Check `systemctl status primacy-nat` on that host.")
