"""The roles accept a pooler only if it listens on IPv4, where the clients arrive."""

import os
import socket

import pytest

from primacy_base.hosts import poolers

OWNER = os.getuid() or 1  # ss names no owner for the sockets of root


@pytest.mark.parametrize(
    ("family", "address", "uid", "listens"),
    [
        (socket.AF_INET, "127.0.0.1", OWNER, True),
        (socket.AF_INET, "127.0.0.1", OWNER + 1, False),
        (socket.AF_INET6, "::1", OWNER, False),
    ],
)
def test_only_the_poolers_own_ipv4_socket_counts(
    family: socket.AddressFamily, address: str, uid: int, listens: bool
) -> None:
    with socket.create_server((address, 0), family=family) as listener:
        os.fchown(listener.fileno(), OWNER, -1)

        assert poolers.listens(uid, listener.getsockname()[1]) == listens
