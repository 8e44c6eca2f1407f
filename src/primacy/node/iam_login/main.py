"""The program of failover-iam-login.service."""

from __future__ import annotations

import asyncio
import logging
import socket
from functools import partial
from pathlib import Path

from primacy.node.arguments import Parser
from primacy.node.iam_login import ldap, tokens
from primacy.node.iam_login.keys import KeyStore
from primacy.node.iam_login.server import ADDRESS, Verifier
from primacy.node.iam_login.settings import Settings
from primacy_base.common import records
from primacy_base.common.errors import Failure
from primacy_base.common.wait import call_with_retry

PORT = 390  # privileged, so that no other user's process can answer in the verifier's place


def main() -> None:
    parser = Parser(description="Verify the tokens of IAM logins for PostgreSQL.")
    parser.add_argument("--settings", type=Path, default="/etc/failover-iam-login.json")
    parser.add_argument("--keys", type=Path, default="/var/lib/failover-iam-login", help="their directory")
    parser.add_argument("--port", type=int, default=PORT, help="the port on 127.0.0.1")
    parser.add_argument("--check", type=float, help="wait this many seconds for the service to be ready")
    args = parser.parse_args()

    store = KeyStore(args.keys)
    if args.check is None:
        logging.basicConfig(level=logging.INFO, format="%(message)s")
        asyncio.run(Verifier(args.settings, store).serve(args.port))
    else:
        check = partial(_check, args.settings, store, args.port)
        call_with_retry(check, lambda error: isinstance(error, Failure), args.check, 0.2)


def _check(settings: Path, store: KeyStore, port: int) -> None:
    """Raise Failure unless the service answers, and has the keys of every issuer."""
    try:
        with socket.create_connection((ADDRESS, port), timeout=5) as connection:
            connection.sendall(ldap.request("", b"check"))
            if tokens.NOT_A_TOKEN.encode() not in connection.recv(1024):
                raise ConnectionError("unexpected response")
    except OSError as error:
        why = f"no verifier answers on {ADDRESS}:{port} ({error})."
        raise Failure("VerifierUnavailable", why, "Read `journalctl -u failover-iam-login`.") from error
    if missing := [issuer for issuer in records.load(Settings, settings).issuers if not store.stored(issuer)]:
        raise Failure(
            "IssuerKeysMissing",
            f"this node has no keys of {', '.join(missing)}.",
            "Check the URL, and that the node can reach it on port 443; `journalctl -u failover-iam-login`"
            " has the error.",
        )
