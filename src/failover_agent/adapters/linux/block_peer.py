"""Blocks this host's traffic with another node's PostgreSQL, in the kernel (F2).

A separate table, evaluated before the gate's, drops every packet to and from the peer's PostgreSQL ports,
whether the connection is new, established or half closed. For each port, `nft list table inet failover_cut`
shows:

    input:  ip saddr ADDRESS tcp sport PORT drop
    output: ip daddr ADDRESS tcp dport PORT drop
"""

from __future__ import annotations

import ipaddress
import socket
import struct
import threading
from collections.abc import Iterable, Iterator

from failover_agent.adapters.linux import nftables as nft
from failover_agent.errors import PostgresFailed
from primacy_base.common import netlink

TABLE = "failover_cut"
TIMEOUT_S = 3.0

_PRIORITY = -20
_HOOKS = {"input": 1, "output": 3}
_META_FAMILY = 15
_META_PROTOCOL = 16
_IP_HEADER = 1
_TCP_HEADER = 2
_FAMILIES = {4: socket.AF_INET, 6: socket.AF_INET6}
# Offsets of the peer's address and port in a packet's headers.
_ADDRESS_AT = {("input", 4): 12, ("output", 4): 16, ("input", 6): 8, ("output", 6): 24}
_PORT_AT = {"input": 0, "output": 2}

_NEW_TABLE = (nft.NEWTABLE, netlink.CREATE, nft.name(1, TABLE))
_NO_TABLE = (_NEW_TABLE, (nft.DELTABLE, 0, nft.name(1, TABLE)))  # whether there was one or not


class PeerBlock:
    def __init__(self, ports: Iterable[int]) -> None:
        self._ports = sorted(set(ports))
        self._lock = threading.Lock()
        self._kernel: nft.Nftables | None = None

    def block(self, address: str) -> None:
        """Drop all packets to and from `address`, replacing any earlier table. Raises PostgresFailed."""
        operations = (*_NO_TABLE, _NEW_TABLE, *map(_new_chain, _HOOKS), *self._new_rules(address))
        self._commit(nft.batch(operations), f"blocking {address}")

    def unblock(self) -> None:
        """Remove the block. Raises PostgresFailed."""
        self._commit(nft.batch(_NO_TABLE), "unblocking the peer")

    def stands(self, address: str) -> bool:
        """True if the kernel has every rule for `address`; the ruleset may have been flushed."""
        named = netlink.attribute(1, ipaddress.ip_address(address).packed)
        try:
            with self._lock:
                rules = self._opened().rules(TABLE)
        except OSError:
            return False
        return sum(named in rule for rule in rules) == len(_HOOKS) * len(self._ports)

    def _new_rules(self, address: str) -> Iterator[nft.Operation]:
        other = ipaddress.ip_address(address)
        for chain in _HOOKS:
            for port in self._ports:
                yield nft.new_rule(
                    TABLE,
                    chain,
                    nft.meta(_META_FAMILY),
                    nft.compare(nft.EQUAL, bytes([_FAMILIES[other.version]])),
                    nft.payload(_IP_HEADER, _ADDRESS_AT[chain, other.version], len(other.packed)),
                    nft.compare(nft.EQUAL, other.packed),
                    nft.meta(_META_PROTOCOL),
                    nft.compare(nft.EQUAL, bytes([socket.IPPROTO_TCP])),
                    nft.payload(_TCP_HEADER, _PORT_AT[chain], 2),
                    nft.compare(nft.EQUAL, struct.pack(">H", port)),
                    nft.verdict(nft.DROP),
                )

    def _commit(self, transaction: bytes, what: str) -> None:
        try:
            with self._lock:
                self._opened().commit(transaction)
        except OSError as error:
            raise PostgresFailed(
                f"{what}: the kernel refused: {error}", hint="The agent needs CAP_NET_ADMIN."
            ) from error

    def _opened(self) -> nft.Nftables:
        self._kernel = self._kernel or nft.Nftables(TIMEOUT_S)
        return self._kernel


def _new_chain(chain: str) -> nft.Operation:
    hook = nft.nest(4, nft.u32(1, _HOOKS[chain]), nft.u32(2, _PRIORITY))
    attributes = (
        nft.name(1, TABLE) + nft.name(3, chain) + hook + nft.u32(5, nft.ACCEPT) + nft.name(7, "filter")
    )
    return (nft.NEWCHAIN, netlink.CREATE, attributes)
