"""The connections that clients have to the primary's virtual addresses, as its report tells them (R2).

A lost host ends none of them, and a client that waits for an answer may wait for hours. The next primary
sends each an empty TCP segment, a tickle ACK. The client's kernel answers it, and ours resets the connection.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from itertools import islice
from typing import NamedTuple

MOST_TOLD = 4000  # connections in one report: 24 kB
# From the moment at which the new primary serves and is routed. A route comes into force later than EC2 says,
# and Linux answers such segments at most twice a second.
AFTER_S = (0.0, 0.55, 1.1, 2.0, 4.0, 8.0)


class Connection(NamedTuple):
    vip: str
    port: int
    client: str
    client_port: int


def told(connections: Iterable[Connection]) -> tuple[str, ...]:
    """One line for each client's host and each door: `172.16.52.1 5432 10.0.11.7 40112 40114`."""
    ports: defaultdict[tuple[str, int, str], list[int]] = defaultdict(list)
    for one in islice(connections, MOST_TOLD):
        ports[one.vip, one.port, one.client].append(one.client_port)
    return tuple(" ".join(map(str, (*ends, *sorted(ports[ends])))) for ends in sorted(ports))


def understood(lines: Iterable[str], vips: frozenset[str]) -> tuple[Connection, ...]:
    """Those that `told` names and that lead to one of `vips`: this node speaks for no other address."""
    found: list[Connection] = []
    for words in map(str.split, lines):
        if len(words) > 3 and words[0] in vips and all(map(_is_port, (words[1], *words[3:]))):
            found += [Connection(words[0], int(words[1]), words[2], int(port)) for port in words[3:]]
    return tuple(found[:MOST_TOLD])


def _is_port(word: str) -> bool:
    return word.isdecimal() and 0 < int(word) < 1 << 16
