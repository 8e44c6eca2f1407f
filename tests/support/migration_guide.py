"""The HAProxy configuration of docs/how-to/migrate.md, with a test's own addresses."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from pathlib import Path

GUIDE = Path(__file__).parents[2] / "docs/how-to/migrate.md"


def guides_proxy(source: Sequence[str], nodes: Mapping[str, str], port: int, api_port: int) -> str:
    """`port` and `api_port` are those of the source's PostgreSQL and Patroni."""
    config = GUIDE.read_text().split("```haproxy\n")[1].split("```")[0]
    for number, address in enumerate(source, start=1):
        config = re.sub(rf"(server pg{number}) .*", rf"\1 {address}:{port} check port {api_port}", config)
    for name, address in nodes.items():
        config = re.sub(rf"server {name} [\d.]+:", f"server {name} {address}:", config)
    return config
