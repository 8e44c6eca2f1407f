"""Reports the number of clients waiting for pgpool, in a node_exporter text file and in the journal.

pgpool accepts a client only when a child is free. Until then the client waits silently in the listen queue.
The file also tells when the pooler's certificate expires.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from pathlib import Path

from ...common import sockets
from ...common.certificates import expiries
from ...common.logfmt import line

EVERY_S = 5.0
TEXT = """\
# HELP primacy_pool_clients_waiting Clients of the pooler that nobody serves yet
# TYPE primacy_pool_clients_waiting gauge
primacy_pool_clients_waiting {waiting}
"""
EXPIRY_TEXT = """\
# HELP primacy_pool_certificate_expiry_timestamp_seconds When the pooler's certificate expires
# TYPE primacy_pool_certificate_expiry_timestamp_seconds gauge
primacy_pool_certificate_expiry_timestamp_seconds {at:.0f}
"""


class Waiting:
    def __init__(
        self,
        port: int | None,
        file: Path,
        log: Callable[[str], object] = print,
        certificate: Path | None = None,
    ) -> None:
        self._certificates = {"pooler": certificate} if certificate else {}
        self._port, self._file, self._log = port, file, log
        self._waited = 0  # consecutive samples with waiting clients

    def sample(self) -> None:
        """Sample the listen queue and write the metrics. Raises OSError."""
        waiting = sockets.waiting(self._port) if self._port else 0
        text = "".join(EXPIRY_TEXT.format(at=at) for _, at in expiries(self._certificates))
        half = self._file.with_suffix(".half")
        half.write_text(text + (TEXT.format(waiting=waiting) if self._port else ""))
        half.replace(self._file)
        if waiting:
            self._waited += 1
            if self._waited == 2:  # ignore a short burst of new clients
                self._log(line("clients-wait", {"waiting": waiting}))
            return
        if self._waited > 1:
            self._log(line("clients-served", {}))
        self._waited = 0

    def watch(self) -> None:
        while True:
            self.sample()
            time.sleep(EVERY_S)  # the kernel offers no notification for this
