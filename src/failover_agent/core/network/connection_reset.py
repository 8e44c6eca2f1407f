"""Encode the clients' connections to the primary's virtual IPs for its report (R2).

A dead host closes no connections, so a client can wait hours for a response. The next primary sends each an
empty TCP segment (a tickle ACK). The client's kernel answers, and ours resets the connection.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from itertools import islice
from typing import NamedTuple

MOST_TOLD = 4000  # connections in one report: 24 kB
# Seconds after the new primary is serving and routed. A route takes effect later than EC2 reports, and Linux
# answers such segments at most twice a second.
AFTER_S = (0.0, 0.55, 1.1, 2.0, 4.0, 8.0)


class Connection(NamedTuple):
    vip: str
    port: int
    client: str
    client_port: int


def told(connections: Iterable[Connection]) -> tuple[str, ...]:
    """Return one line per client host and listener: `172.16.52.1 5432 10.0.11.7 40112 40114`."""
    ports: defaultdict[tuple[str, int, str], list[int]] = defaultdict(list)
    for one in islice(connections, MOST_TOLD):
        ports[one.vip, one.port, one.client].append(one.client_port)
    return tuple(" ".join(map(str, (*ends, *sorted(ports[ends])))) for ends in sorted(ports))


def understood(lines: Iterable[str], vips: frozenset[str]) -> tuple[Connection, ...]:
    """Parse the output of `told`, keeping only connections to `vips`: this node resets no others."""
    found: list[Connection] = []
    for words in map(str.split, lines):
        if len(words) > 3 and words[0] in vips and all(map(_is_port, (words[1], *words[3:]))):
            found += [Connection(words[0], int(words[1]), words[2], int(port)) for port in words[3:]]
    return tuple(found[:MOST_TOLD])


def _is_port(word: str) -> bool:
    return word.isdecimal() and 0 < int(word) < 1 << 16
