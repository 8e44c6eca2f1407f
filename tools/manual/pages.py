"""Which pages there are, and what else is made with them."""

from __future__ import annotations

import json
from pathlib import Path

from manual import agent_states, commands, errors, metrics, settings

ROOT = Path(__file__).parents[2]
FOLDER = ROOT / "docs/reference"
DATA = ROOT / "src/failover_agent/settings.json"  # for `failoverctl explain`, where there is no inventory
MADE = "\nThis page is made by `python -m manual`.\n"


def pages() -> dict[Path, str]:
    """The text of each file."""
    made = {
        "agent-states.md": agent_states.page(),
        "commands.md": commands.page(),
        "errors.md": errors.page(),
        "metrics.md": metrics.page(),
        "settings.md": settings.page(),
    }
    data = json.dumps(settings.data(), indent=1, ensure_ascii=False) + "\n"
    return {FOLDER / name: text + MADE for name, text in made.items()} | {DATA: data}
