"""Which answers of a server are signs of life."""

from __future__ import annotations

from unittest.mock import Mock

import pytest

from failover_agent.adapters.probes import sessions
from failover_agent.adapters.probes.sessions import _is_an_answer

PSQL = 'psql: error: connection to server on socket "/run/postgresql/.s.PGSQL.5432" failed: '


@pytest.mark.parametrize(
    ("words", "alive"),
    [
        (PSQL + "FATAL:  sorry, too many clients already", True),
        (
            PSQL + "FATAL:  remaining connection slots are reserved for roles with the SUPERUSER attribute",
            True,
        ),
        (PSQL + 'FATAL:  Peer authentication failed for user "postgres"', True),
        ("ERROR:  canceling statement due to statement timeout", True),
        (PSQL + "FATAL:  the database system is shutting down", False),
        (PSQL + "FATAL:  the database system is starting up", False),
        (PSQL + "FATAL:  the database system is not yet accepting connections", False),
        ("FATAL:  terminating connection due to administrator command", False),
        (PSQL + "Connection refused", False),
        (PSQL + "server closed the connection unexpectedly", False),
        ("", False),
    ],
)
def test_a_server_that_refuses_is_alive_unless_it_is_on_its_way(words: str, alive: bool) -> None:
    assert _is_an_answer(words) is alive


def test_abandoned_attempts_do_not_add_up(monkeypatch: pytest.MonkeyPatch) -> None:
    has_ended = Mock(return_value=False)
    monkeypatch.setattr(sessions, "session", Mock())
    monkeypatch.setattr(
        sessions, "Attempt", lambda *made: Mock(started=made[2], words="", has_ended=has_ended)
    )
    probe = sessions.SessionProbe(Mock())

    for now in range(600):
        probe.round(now)
    assert sessions.MOST_OUT < probe.unanswered <= 2 * sessions.MOST_OUT

    has_ended.return_value = True
    probe.round(600)
    assert probe.unanswered == 0
