"""Which connections are ended when an address has moved, told by what the watch saw before."""

from __future__ import annotations

from collections.abc import Collection, Iterator

import pytest

from primacy_base.hosts.pool_watch.watch import (
    BLIP_S,
    LONGEST_HOLD_S,
    RETRY_S,
    SHORTEST_HOLD_S,
    End,
    Moved,
    Server,
    follow,
)

DB1, DB2 = Server("172.16.52.1", "db1's"), Server("172.16.52.1", "db2's")
IN_ORDER, RESET, SILENT, EXPIRED = End
REFUSED = (None, IN_ORDER)


class EndOfStory(Exception):
    """There is nothing left to see."""


class Held:
    def __init__(self, server: Server, how: End, limits_s: list[float]) -> None:
        self.server = server
        self._how = how
        self._limits_s = limits_s

    def wait(self, limit_s: float) -> End:
        self._limits_s.append(limit_s)
        return self._how

    def close(self) -> None: ...


class Host:
    """Answers to the watch's attempts, in order: who, and how that connection ends.

    A pooler on this host opens one connection between any two attempts: 0, 1, 2 …
    """

    def __init__(self, *answers: tuple[Server | None, End], is_reader: bool = False) -> None:
        self._answers: Iterator[tuple[Server | None, End]] = iter(answers)
        self.is_reader = is_reader
        self._opened = 0
        self.ended: set[int] = set()
        self.limits_s: list[float] = []  # for which each connection was to be held
        self.time = 0.0

    def connect(self) -> Held:
        server, how = next(self._answers, (None, None))
        if how is None:
            raise EndOfStory
        self._opened += 1
        if server is None:
            raise ConnectionRefusedError
        return Held(server, how, self.limits_s)

    def connections(self, _server: Server) -> Collection[int]:
        return range(self._opened)

    def end(self, connections: Collection[int]) -> int:
        self.ended |= set(connections)
        return len(connections)

    def sleep(self, seconds: float) -> None:
        self.time += seconds


def told(host: Host) -> list[Moved]:
    """What the watch did, in order, until the story ends."""
    said: list[Moved] = []
    with pytest.raises(EndOfStory):
        follow(host, lambda: host.time, host.sleep, said.append)
    return said


def test_connections_to_the_old_server_are_terminated_when_the_new_one_answers() -> None:
    host = Host((DB1, RESET), REFUSED, (DB2, IN_ORDER))

    assert [moved.server for moved in told(host)] == [DB2]
    assert host.ended == {0}


def test_connections_opened_after_the_last_failed_attempt_are_kept() -> None:
    """It can only lead to the new server, which the watch had not met yet."""
    host = Host((DB1, RESET), REFUSED, REFUSED, (DB2, IN_ORDER))

    told(host)

    assert host.ended == {0, 1}


def test_authentication_timeout_is_not_taken_for_a_server_change() -> None:
    host = Host((DB1, IN_ORDER), (DB1, IN_ORDER), (DB1, IN_ORDER))

    assert told(host) == []


def test_a_connection_that_the_watch_replaces_terminates_no_other() -> None:
    attempts = int(BLIP_S / RETRY_S) + 2
    host = Host((DB1, EXPIRED), *[REFUSED] * attempts, (DB1, EXPIRED))

    assert told(host) == []


@pytest.mark.parametrize("how", [IN_ORDER, RESET])
def test_a_server_that_may_be_crashing_is_held_briefly_and_then_ever_longer(how: End) -> None:
    host = Host((DB1, EXPIRED), (DB1, how), *[(DB1, EXPIRED)] * 8)

    told(host)

    assert host.limits_s[:4] == [LONGEST_HOLD_S, LONGEST_HOLD_S, SHORTEST_HOLD_S, 2 * SHORTEST_HOLD_S]
    assert host.limits_s[-2:] == [LONGEST_HOLD_S, LONGEST_HOLD_S]


def test_a_new_primary_is_spared_the_repeated_handshakes() -> None:
    host = Host((DB1, RESET), (DB2, EXPIRED))

    told(host)

    assert host.limits_s[-1] == LONGEST_HOLD_S


def test_a_lost_packet_terminates_no_connection() -> None:
    host = Host((DB1, RESET), REFUSED, (DB1, IN_ORDER))

    assert told(host) == []


def test_a_long_outage_of_the_same_server_counts_as_a_restart() -> None:
    attempts = int(BLIP_S / RETRY_S) + 2
    host = Host((DB1, RESET), *[REFUSED] * attempts, (DB1, IN_ORDER))

    assert [moved.server for moved in told(host)] == [DB1]


def test_an_address_that_moves_without_an_outage_is_detected() -> None:
    host = Host((DB1, RESET), (DB2, IN_ORDER))

    assert [moved.server for moved in told(host)] == [DB2]
    assert host.ended == {0}


def test_a_planned_move_of_the_reader_endpoint_terminates_no_session() -> None:
    """A planned change: the sessions stay on the old server (R3)."""
    host = Host((DB1, RESET), (DB2, IN_ORDER), is_reader=True)

    assert told(host) == []


def test_connections_to_an_unreachable_reader_are_terminated() -> None:
    host = Host((DB1, SILENT), REFUSED, (DB2, IN_ORDER), is_reader=True)

    assert [moved.server for moved in told(host)] == [DB2]
