"""A reader that says nothing, and what a pooler of this host meets there, in a real kernel."""

from __future__ import annotations

import socket
from collections.abc import Iterator

import pytest

from primacy_base.hosts.pool_watch import server, silence
from primacy_base.hosts.pool_watch.silence import BLOCK_AFTER_S, Silence
from tests.contract.namespaces import entered, ip, node_with_neighbours

pytestmark = pytest.mark.lab

READER, OTHER, PORT = "10.99.0.1", "10.99.0.2", 5432
WAIT_S = 0.2


@pytest.fixture
def host() -> Iterator[None]:
    """Its neighbour takes what is for the readers, and drops it."""
    with node_with_neighbours("silence") as (node, _client, _member), entered(node):
        ip("route", "add", "10.99.0.0/24", "via", "10.9.0.2")
        yield


def met(address: str) -> type[OSError]:
    """By a program like pgpool, which waits for whoever does not refuse."""
    try:
        socket.create_connection((address, PORT), WAIT_S).close()
    except OSError as error:
        return type(error)
    raise AssertionError(f"{address} answered")


def test_a_reader_that_keeps_timing_out_is_blocked_until_it_answers_again(
    host: None,
) -> None:
    now, past = [100.0], list[str]()
    reader = Silence(READER, PORT, past.append, lambda: now[0])

    reader.record_timeout()
    now[0] += BLOCK_AFTER_S
    reader.record_timeout()
    assert (met(READER), past) == (TimeoutError, [])

    now[0] += 0.1
    reader.record_timeout()
    reader.record_timeout()
    assert (met(READER), past) == (ConnectionRefusedError, [READER])
    assert met(OTHER) is TimeoutError
    with pytest.raises(TimeoutError):  # the watch itself goes on asking
        server.Connection(READER, PORT)

    reader.record_success()
    assert met(READER) is TimeoutError


def test_blocks_left_by_an_earlier_watch_are_removed(host: None) -> None:
    now = [0.0]
    left = Silence(READER, PORT, lambda _: None, lambda: now[0])
    left.record_timeout()
    now[0] += BLOCK_AFTER_S + 1
    left.record_timeout()
    assert met(READER) is ConnectionRefusedError

    silence.forget_all()

    assert met(READER) is TimeoutError


def test_a_reader_can_recover_and_be_blocked_again_after_the_firewall_was_flushed(host: None) -> None:
    now = [0.0]
    reader = Silence(READER, PORT, lambda _: None, lambda: now[0])
    for _ in range(2):
        reader.record_timeout()
        now[0] += BLOCK_AFTER_S + 1
        reader.record_timeout()
        assert met(READER) is ConnectionRefusedError

        silence.forget_all()
        reader.record_success()

        assert met(READER) is TimeoutError
