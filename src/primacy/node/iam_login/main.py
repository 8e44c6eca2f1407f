"""The program of failover-iam-login.service."""

from __future__ import annotations

import asyncio
import logging
import socket
from functools import partial
from pathlib import Path

import click

from primacy.node.iam_login import ldap, tokens
from primacy.node.iam_login.keys import KeyStore
from primacy.node.iam_login.server import ADDRESS, Verifier
from primacy.node.iam_login.settings import Settings
from primacy_base.common import records
from primacy_base.common.errors import Failure
from primacy_base.common.wait import call_with_retry

PORT = 390  # privileged, so that no other user's process can answer in the verifier's place


@click.command()
@click.option("--settings", type=Path, default="/etc/failover-iam-login.json", help="The settings file.")
@click.option("--keys", type=Path, default="/var/lib/failover-iam-login", help="The directory of the keys.")
@click.option("--port", default=PORT, help="The port on 127.0.0.1.")
@click.option("--check", "within_s", type=float, help="Wait this many seconds for the service to be ready.")
def main(settings: Path, keys: Path, port: int, within_s: float | None) -> None:
    """Verify the tokens of IAM logins for PostgreSQL."""
    store = KeyStore(keys)
    if within_s is None:
        logging.basicConfig(level=logging.INFO, format="%(message)s")
        asyncio.run(Verifier(settings, store).serve(port))
        return
    try:
        check = partial(_check, settings, store, port)
        call_with_retry(check, lambda error: isinstance(error, Failure), within_s, 0.2)
    except Failure as failure:
        raise click.ClickException(str(failure)) from failure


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


if __name__ == "__main__":
    main()
