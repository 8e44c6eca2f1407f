"""Reads the settings with which this node's data was set up."""

from __future__ import annotations

import json
import os
import re
from pathlib import Path
from typing import Any

from ..common.cluster_status import pair_state
from ..common.programs import TookTooLong
from ..common.psql import psql
from .system import agent_status

QUERY_TIMEOUT_S = 10
# Without the columns that VACUUM advances, the answer stays the same while the databases do.
QUERY = """
select json_build_object(
  'databases', (select json_object_agg(datname, to_jsonb(d) - 'datfrozenxid' - 'datminmxid'
                || jsonb_build_object('encoding', pg_encoding_to_char(encoding))) from pg_database d),
  'encodings', (select coalesce(json_object_agg(e, pg_encoding_to_char(pg_char_to_encoding(e::name))), '{}')
                from unnest(string_to_array(:'encodings', ',')) e))
"""


def read(root: Path | str, encodings: list[str]) -> dict[str, Any] | None:
    """Return None without data, so that a first run that failed can be repeated with other values.

    Each of `encodings` is resolved to the name that PostgreSQL has for it.
    """
    root = Path(root)
    agent = _text(root / "etc/failover-agent/agent.yml")
    named = re.search(r"(?m)^  data_dir: ['\"]?/(.*?)['\"]?$", agent)
    if not named:
        return None
    data_dir, units = root / named[1], root / "etc/systemd/system"
    mounts = (_text(unit) for unit in units.glob("*.mount"))
    places = [_pairs(unit)["Where"] for unit in mounts if "Description=PostgreSQL's data volume" in unit]
    mount = max(places, key=lambda place: (data_dir.is_relative_to(root / place[1:]), len(place)), default="")
    version = _text(data_dir / "PG_VERSION").strip()
    if not version and os.path.ismount(root / mount[1:]):  # an unmounted volume may have data
        return None
    has_backups = os.path.lexists(units / "timers.target.wants/failover-backup.timer")
    conf = _pairs(_text(root / "etc/pgbackrest.conf")) if has_backups else {}
    return {
        "agent": agent,
        "version": version,
        "release": _release(root),
        "mount": mount,
        "backup": {key: conf[key] for key in ("repo1-s3-bucket", "repo1-s3-kms-key-id") if key in conf},
        "authorities": _text(root / "etc/primacy/tls/ca.crt"),
        "keys": sorted(f"/{key.relative_to(root)}" for key in root.glob("etc/primacy/keys/*.key")),
        **(_pair() if re.search(r"(?m)^partner:", agent) else {"pair_state": ""}),
        **_databases(data_dir, encodings),
    }


def _release(root: Path) -> str:
    """Return the installed version of Primacy; empty if there is none."""
    packages = root.glob("opt/failover-agent/current/venv/lib/python3*/site-packages/primacy-*.dist-info")
    return next((package.stem.removeprefix("primacy-") for package in packages), "")


def _pair() -> dict[str, Any]:
    """Return this cluster's state in its pair, which is empty if the agent does not say."""
    try:
        status = agent_status(QUERY_TIMEOUT_S)
        state = pair_state(status)
    except (OSError, ValueError, KeyError, TypeError):
        return {"pair_state": ""}
    partner = status.get("partner") if status else None
    wrote_last = partner.get("wrote_last") if partner else None
    return {"pair_state": state, "was_standby": state == "detached" and wrote_last is False}


def _databases(data_dir: Path, encodings: list[str]) -> dict[str, Any]:
    """Return pg_database, or no rows if the server does not answer."""
    try:
        port, sockets = _text(data_dir / "postmaster.pid").splitlines()[3:5]
        done = psql(
            QUERY,
            port=int(port),
            socket_dir=sockets,
            user=data_dir.owner(),
            variables={"encodings": ",".join(encodings)},
            timeout_s=QUERY_TIMEOUT_S,
        )
        return dict(json.loads(done.out))
    except (ValueError, TookTooLong):
        return {"databases": {}, "encodings": {}}


def _text(path: Path) -> str:
    try:
        return path.read_text()
    except FileNotFoundError:
        return ""


def _pairs(text: str) -> dict[str, str]:
    return dict(re.findall(r"(?m)^([\w-]+)=(.*)$", text))
