"""One step of a transfer, run by COPY … PROGRAM. Usage: SETTINGS_FILE SOCKET_DIR STEP BACKEND_PID TOKEN.

`start` reads the request from stdin and leaves a worker behind. The other steps connect to that worker:
`send` and `receive` carry the data; `check`, `finish` and `abort` print its reply. Requests and replies are
JSON in hex, which COPY leaves alone.
"""

from __future__ import annotations

import os
import signal
import socket
import sys

ABORT_WAIT_S = 10.0  # a worker that S3 keeps waiting cleans up later


def main() -> None:
    settings_file, socket_dir, step, backend_pid, token = sys.argv[1:]
    address = f"{socket_dir}/.aws_s3.{backend_pid}.{token}"
    # Cancellation and shutdown signal the backend's process group, and must end this process at once.
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    if step == "start":
        from . import worker  # the other steps start faster without it

        worker.start(settings_file, address, int(backend_pid))
        return
    with socket.socket(socket.AF_UNIX) as peer:
        try:
            peer.settimeout(ABORT_WAIT_S if step == "abort" else None)
            peer.connect(address)
            peer.sendall(step.encode().ljust(8))
            if step in ("send", "receive"):
                os.dup2(peer.fileno(), 1 if step == "send" else 0)
                signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # expected by COPY, if it stops reading early
                os.execv("/bin/cat", ["cat"])  # noqa: S606  # a fixed program
            sys.stdout.write(peer.makefile().readline())
        except OSError as error:
            if step != "abort":
                sys.exit(f"S3WorkerUnavailable: the worker of aws_s3 does not answer: {error}")
