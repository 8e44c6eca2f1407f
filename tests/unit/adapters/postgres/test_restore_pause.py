"""restore_command is paused only by steady streaming, and every pause ends."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from failover_agent.adapters.postgres.server import restore_pause

ROUND_S = 0.25
PAUSE_ROUNDS = int(restore_pause.PAUSE_S / ROUND_S)


@pytest.mark.parametrize(
    ("streams", "is_paused"),
    [
        ([True] * 8, True),
        ([True, True, False] * 20, False),
        ([True] * 8 + [False] * (PAUSE_ROUNDS - 1), True),
        ([True] * 8 + [False] * PAUSE_ROUNDS, False),
    ],
    ids=["steady", "keeps reconnecting", "just lost its upstream", "lost it long ago"],
)
def test_the_pause_follows_the_stream(tmp_path, monkeypatch, streams, is_paused) -> None:
    marker = tmp_path / "marker"
    pause = restore_pause.RestorePause(SimpleNamespace(nothing_to_restore=marker))

    for number, is_streaming in enumerate(streams):
        monkeypatch.setattr(restore_pause, "now", lambda at=number * ROUND_S: at)
        pause.update(is_streaming)

    assert marker.exists() is is_paused
