"""The program of failover-iam-login.service."""

from __future__ import annotations

import asyncio
import logging
import socket
import time
from pathlib import Path

import click

from primacy.node.iam_login import ldap, tokens
from primacy.node.iam_login.keys import KeyStore
from primacy.node.iam_login.server import ADDRESS, Verifier
from primacy.node.iam_login.settings import Settings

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
    deadline = time.monotonic() + within_s
    while problem := _problem(Settings.read(settings), store, port):
        if time.monotonic() > deadline:
            raise click.ClickException(problem)
        time.sleep(0.2)


def _problem(settings: Settings, store: KeyStore, port: int) -> str:
    try:
        with socket.create_connection((ADDRESS, port), timeout=5) as connection:
            connection.sendall(ldap.request("", b"check"))
            if tokens.NOT_A_TOKEN.encode() not in connection.recv(1024):
                raise ConnectionError("unexpected response")
    except OSError as error:
        return (
            f"VerifierUnavailable: no verifier answers on {ADDRESS}:{port} ({error})."
            " HINT: read `journalctl -u failover-iam-login`."
        )
    if missing := [issuer for issuer in settings.issuers if not store.stored(issuer)]:
        return (
            f"IssuerKeysMissing: this node has no keys of {', '.join(missing)}. HINT: check the URL, and that"
            " the node can reach it on port 443; `journalctl -u failover-iam-login` has the error."
        )
    return ""


if __name__ == "__main__":
    main()
