"""Run by failover-schedule.service each minute. Outside the window it exits before any slow import."""

from __future__ import annotations

import sys
import time

from primacy_base.common.window import parse_weekly_window

LATE_S = 180.0  # other nodes may still have to join a drill that began in the window's last minute


def main() -> None:
    if parse_weekly_window(sys.argv[1]).opened_at(time.time(), LATE_S) is not None:
        from primacy.node.drill.main import scheduled

        scheduled(sys.argv[1])
