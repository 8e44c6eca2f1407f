"""The status of a healthy cluster whose partner is `far`, as its readers get it from the agent."""

from __future__ import annotations

from typing import Any

MEMBER = {"az": "a", "role": "standby", "state": "streaming", "lag_bytes": 0}


def partner(state: str, **changes: object) -> dict[str, Any]:
    writes = state == "writer"
    return {
        "cluster": "far",
        "region": "eu-west-1",
        "state": state,
        "term": 3,
        "writer": "far" if state == "standby" else "shop",
        "partner_state": "standby" if writes else "writer",
        "holder": "far.db1",
        "reachable": True,
        "silent_s": None,
        "witness": "reachable",
        "streaming": True,
        "lag_bytes": 0,
        "permission_s": 15.0 if writes else None,
    } | changes


def status(state: str, holder_state: str = "", **of_partner: object) -> dict[str, Any]:
    writes = state == "writer"
    holder: dict[str, object] = {"role": "primary", "state": "running"} if writes else {"leader": True}
    holder |= {"state": holder_state} if holder_state else {}
    endpoint = {"name": "writer", "vip": "172.16.52.1", "port": 5432, "leads_to": "primary"}
    return {
        "cluster": "shop",
        "mode": "async",
        "sync": None,
        "paused": False,
        "epoch": 1,
        "holder": "db1",
        "clients": writes,
        "members": [MEMBER | {"name": "db1"} | holder, MEMBER | {"name": "db2"}],
        "endpoints": [endpoint | {"target": "db1" if writes else ""}],
        "partner": partner(state, **of_partner),
    }
