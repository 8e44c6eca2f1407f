"""Reads the cluster's state from the local Pacemaker."""

from __future__ import annotations

import xml.etree.ElementTree as ET
from collections.abc import Sequence

from failover_agent.core.failover.fencing import Membership
from failover_agent.core.model import Unknown
from failover_agent.core.monitoring.diagnostics import PacemakerSeen
from primacy_base.common.programs import Finished, TookTooLong, run

TIMEOUT_S = 15.0
LEFT_BY_MOVES = "//rsc_location[starts-with(@id,'cli-')]"
STATUS = ("crm_mon", "--one-shot", "--output-as", "xml")
NOTHING_FOUND = 105  # cibadmin's exit status


def observe() -> PacemakerSeen | Unknown:
    """Return Pacemaker's state, or Unknown if it is not installed or not running."""
    shown = _run(STATUS)
    if isinstance(shown, Unknown):
        return shown
    left = _run(("cibadmin", "--query", "--xpath", LEFT_BY_MOVES), also=NOTHING_FOUND)
    if isinstance(left, Unknown):
        return left
    try:
        return _read(shown.out, left.out if left.ok else "")
    except ET.ParseError as error:
        return Unknown(f"its output cannot be parsed: {error}")


def membership(node: str) -> Membership | Unknown:
    """See `ports.Pacemaker.membership`."""
    shown = _run(STATUS)
    return shown if isinstance(shown, Unknown) else membership_in(shown.out, node)


def membership_in(status: str, node: str) -> Membership | Unknown:
    """Return the membership of `node` according to crm_mon's XML."""
    try:
        tree = ET.fromstring(status)  # noqa: S314  # output of root's own programs
    except ET.ParseError as error:
        return Unknown(f"its output cannot be parsed: {error}")
    if tree.find("summary/current_dc[@with_quorum='true']") is None:
        return Unknown("it has no quorum")
    found = next((n for n in tree.iterfind("nodes/node") if n.get("name") == node), None)
    if found is None:
        return Unknown(f"it knows no node {node}")
    if found.get("unclean") == "true":
        return "lost"
    if found.get("online") != "false" or found.get("pending") == "true":
        return "member"
    # With fencing disabled, Pacemaker shows a lost node like one that is powered off.
    fences = "summary/cluster_options[@stonith-enabled='true'][@maintenance-mode='false']"
    return "off" if tree.find(fences) is not None else Unknown("fencing is currently disabled")


def _run(argv: Sequence[str], also: int = 0) -> Finished | Unknown:
    try:
        done = run(argv, timeout_s=TIMEOUT_S)
    except (OSError, TookTooLong) as error:
        return Unknown(str(error))
    return done if done.ok or done.status == also else Unknown(done.error_line())


def _read(status: str, constraints: str) -> PacemakerSeen:
    """Parse the output of crm_mon and cibadmin. Raises ParseError."""
    tree = ET.fromstring(status)  # noqa: S314  # output of root's own programs
    left = ET.fromstring(constraints) if constraints.strip() else None  # noqa: S314
    dc = tree.find("summary/current_dc")
    options = tree.find("summary/cluster_options")
    devices = tree.iterfind(".//resource[@resource_agent='stonith:fence_primacy'][@role='Started']")
    return PacemakerSeen(
        has_quorum=dc is not None and dc.get("with_quorum") == "true",
        hands_off=options is not None and options.get("maintenance-mode") == "true",
        fences=options is not None and options.get("stonith-enabled") == "true",
        away=tuple(str(n.get("name")) for n in tree.iterfind("nodes/node") if n.get("online") != "true"),
        fence_devices=len(list(devices)),
        left_by_moves=tuple(str(e.get("id")) for e in left.iter("rsc_location")) if left is not None else (),
    )
