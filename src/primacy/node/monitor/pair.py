"""Reads a pair of clusters from the agent's status. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from primacy_base.common.cluster_status import ClusterStatus, MemberStatus, PartnerStatus, pair_state

Json = Mapping[str, Any]
STEADY_CLONE_S = 20.0


def is_standby_cluster(status: ClusterStatus | None) -> bool:
    return pair_state(status) == "standby"


def is_being_built(status: ClusterStatus | None) -> bool:
    """True for a new standby cluster that has no data yet, and so no clients that could miss it."""
    partner = status.get("partner") if status else None
    return bool(partner and partner.get("first_copy") and partner["state"] in ("unattached", "standby"))


def is_joining_first_leader(status: ClusterStatus, member: MemberStatus) -> bool:
    """True while a further node of a new standby cluster is cloned. A clone that keeps failing is brief."""
    work = member.get("work")
    is_cloning = work is not None and work["name"] == "clone" and work["elapsed_s"] >= STEADY_CLONE_S
    return is_cloning and is_standby_cluster(status) and status["epoch"] == 1


def standby_leader(status: ClusterStatus | None) -> str:
    """Return the standby leader's name; empty if there is none, or if this is no standby cluster."""
    members = status["members"] if status and is_standby_cluster(status) else ()
    return next((member["name"] for member in members if member.get("leader")), "")


def head(status: ClusterStatus | None) -> str:
    """Return the node that the others follow: the serving primary, or the standby leader; else empty."""
    members = status.get("members", []) if status else []
    running = (member["name"] for member in members if member["state"] == "running")
    return next(running, standby_leader(status))


def with_lag(status: ClusterStatus, facts: Mapping[str, Json | None]) -> PartnerStatus | None:
    """Return the status's `partner` with `lag_s`, from each monitor's facts of its database."""
    if not (partner := status.get("partner")):
        return None
    postgres = (facts.get(head(status)) or {}).get("postgres") or {}
    measured = postgres.get("upstream_lag_s" if is_standby_cluster(status) else "partner_lag_s")
    return {**partner, "lag_s": None if partner["streaming"] is False else measured}
