"""Run by failover-rotation.timer on every node. Only the lease holder acts."""

from __future__ import annotations

from primacy.node.rotation import settings
from primacy.node.rotation.main import Request, act
from primacy_base.common.logfmt import log


def main() -> None:
    act(settings.PATH, Request("due"), log)
