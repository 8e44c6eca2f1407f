"""Answers PostgreSQL's binds on the loopback interface."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import threading
import time
from dataclasses import asdict
from pathlib import Path

from failover_agent.adapters.linux.systemd import NotifySupervisor
from primacy.node.iam_login import ldap, tokens
from primacy.node.iam_login.keys import KeyStore
from primacy.node.iam_login.settings import Settings
from primacy_base.common import logfmt, records

log = logging.getLogger(__name__)

ADDRESS = "127.0.0.1"
READ_TIMEOUT_S = 2.0  # as long as PostgreSQL waits for the response
TICK_S = 2.0
BACKLOG = 1024


class Verifier:
    """Reads the settings for every login, so that a change needs no restart."""

    def __init__(self, settings_file: Path, keys: KeyStore) -> None:
        self._settings_file, self._keys = settings_file, keys

    def refusal(self, bind: ldap.Bind) -> str | None:
        """Log the login, and return the reason to refuse it, if any."""
        role, identity, reason = "", None, None
        try:
            settings = records.load(Settings, self._settings_file)
            role = bind.name if bind.name in settings.principals else ""  # any other name may be a secret
            identity = tokens.verify(bind.password, bind.name, settings, self._keys.find, time.time())
        except tokens.Refused as refused:
            identity, reason = refused.identity, str(refused)
        except Exception as error:  # its message may quote the token
            reason = f"the verifier failed with {type(error).__name__}"
        fields = {"role": role, **(asdict(identity) if identity else {})}
        if reason is None:
            log.info(logfmt.line("login_accepted", fields))
        else:
            log.info(logfmt.line("login_refused", {**fields, "reason": reason}))
        return reason

    async def serve(self, port: int) -> None:
        """Serve until the process is killed, or the thread that refreshes the keys has failed."""
        supervisor = NotifySupervisor()
        refresher = threading.Thread(target=self._refresh, daemon=True)
        async with await asyncio.start_server(self._answer, ADDRESS, port, backlog=BACKLOG):
            refresher.start()
            supervisor.notify_ready("listening")
            while refresher.is_alive():
                supervisor.notify_alive("listening")
                await asyncio.sleep(TICK_S)
        raise SystemExit(1)

    def _refresh(self) -> None:
        while True:
            self._keys.refresh(records.load(Settings, self._settings_file), time.monotonic())
            time.sleep(TICK_S)

    async def _answer(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(ldap.Malformed, OSError):
            async with asyncio.timeout(READ_TIMEOUT_S):
                bind = await _read_bind(reader)
            writer.write(ldap.response(bind, self.refusal(bind)))


async def _read_bind(reader: asyncio.StreamReader) -> ldap.Bind:
    data = b""
    while more := await reader.read(ldap.MAX_BYTES):
        data += more
        with contextlib.suppress(ldap.Incomplete):
            return ldap.parse(data)
    raise ldap.Incomplete
