"""Serves a `PastBucket` to pgBackRest during a restore, as a read-only S3 endpoint on loopback.

pgBackRest's own `repo-target-time` is missing before 2.54, and up to 2.59.1 it fails in a directory with more
than 1,000 versions, which a large database has and an intruder can create.

Only callers that know the random access key in the temporary configuration are served.
"""

from __future__ import annotations

import contextlib
import re
import secrets
import shutil
import ssl
import tempfile
import threading
from collections.abc import Callable, Iterator
from email.utils import formatdate
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from socketserver import ThreadingTCPServer
from urllib.parse import parse_qsl, unquote
from xml.sax.saxutils import escape

from failover_agent.errors import BackupFailed, RestoreFailed
from primacy.node.backup.bucket import Bucket, Version
from primacy.node.backup.past_bucket import PastBucket
from primacy.node.backup.restore import times
from primacy.node.backup.storage import open_storage
from primacy_base.common import files, programs

ADDRESS = "127.0.0.1"
BUCKET = "past"
IO_TIMEOUT_S = 600  # pgBackRest's; it must outlast our own retries
_CONNECTION_OPTION = re.compile(r"^(repo1-(s3|storage)-.*|io-timeout=.*)\n", re.MULTILINE)


def load(config: Path, as_of_s: int, progress: Callable[[str], None]) -> tuple[PastBucket, Path]:
    """Return the configured bucket as it was, and the repository's path in it. Raises AgentError."""
    bucket, root = open_storage(config)
    assert isinstance(bucket, Bucket), "restore.yml reads only from S3"
    return PastBucket(bucket, bucket.versions(f"{root}/", progress), as_of_s), root


@contextlib.contextmanager
def served(past: PastBucket, config: Path, user: str) -> Iterator[Path]:
    """Serve the bucket, and yield a copy of pgBackRest's configuration with which `user` reads it."""
    with tempfile.TemporaryDirectory(prefix="past-", dir=config.parent) as name:
        directory = Path(name)
        shutil.chown(directory, user)
        certificate = directory / "certificate.pem"

        with _Server(past, _new_tls_context(certificate, user)) as server:
            text = _redirected(config.read_text(), server, certificate)
            files.write_durably(directory / config.name, text, owner=user)

            threading.Thread(target=server.serve_forever, daemon=True).start()
            try:
                yield directory / config.name
            finally:
                server.shutdown()


def _redirected(config: str, server: _Server, certificate: Path) -> str:
    """Return pgBackRest's configuration with this server in the place of S3."""
    options = {
        "repo1-s3-bucket": BUCKET,
        "repo1-s3-region": "local",
        "repo1-s3-endpoint": ADDRESS,
        "repo1-s3-uri-style": "path",
        "repo1-s3-key": server.access_key,
        "repo1-s3-key-secret": "unused",
        "repo1-storage-port": server.server_address[1],
        "repo1-storage-ca-file": certificate,
        "io-timeout": IO_TIMEOUT_S,
    }
    lines = "".join(f"{option}={value}\n" for option, value in options.items())
    return _CONNECTION_OPTION.sub("", config).replace("[global]\n", f"[global]\n{lines}")


def _new_tls_context(certificate: Path, user: str) -> ssl.SSLContext:
    """Create a self-signed certificate, because pgBackRest reaches S3 only with TLS."""
    key = certificate.with_name("key.pem")
    argv = (
        *("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"),
        *("-days", "365", "-subj", f"/CN={ADDRESS}", "-keyout", str(key), "-out", str(certificate)),
    )
    done = programs.run(argv, timeout_s=60, user=user)
    if not done.ok:
        raise RestoreFailed(f"openssl created no certificate: {done.err.strip()}", hint="Check the disk.")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    return context


class _Server(ThreadingTCPServer):
    daemon_threads = True
    request_queue_size = 128

    def __init__(self, past: PastBucket, tls: ssl.SSLContext) -> None:
        super().__init__((ADDRESS, 0), _Handler)
        self.past = past
        self.access_key = secrets.token_hex(20)
        self.socket = tls.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)


class _Handler(BaseHTTPRequestHandler):
    """Answers ListObjectsV2, HeadObject and GetObject."""

    server: _Server
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self) -> None:
        with contextlib.suppress(OSError):  # pgBackRest closes connections without notice
            super().handle()

    def log_message(self, *_: object) -> None:
        """Log nothing: pgBackRest reports what fails."""

    def do_HEAD(self) -> None:
        self.do_GET()

    def do_GET(self) -> None:
        access_key = self.headers.get("Authorization", "").partition("Credential=")[2].partition("/")[0]
        location, _, query = self.path.partition("?")
        path = unquote(location).removeprefix(f"/{BUCKET}")
        if not secrets.compare_digest(access_key.encode(), self.server.access_key.encode()):
            self._send(HTTPStatus.FORBIDDEN)
        elif path in ("", "/"):
            self._send(HTTPStatus.OK, _listing(self.server.past, dict(parse_qsl(query))))
        elif version := self.server.past.current.get(path):
            self._send_file(version)
        else:
            self._send(HTTPStatus.NOT_FOUND)

    def _send_file(self, version: Version) -> None:
        bounds = re.fullmatch(r"bytes=(\d+)-(\d*)", self.headers.get("Range", ""))
        span = range(version.size)
        if bounds:
            span = span[int(bounds[1]) : int(bounds[2] or version.size) + 1]

        self.send_response(HTTPStatus.PARTIAL_CONTENT if bounds else HTTPStatus.OK)
        self.send_header("Content-Length", str(len(span)))
        self.send_header("Last-Modified", formatdate(version.written_s, usegmt=True))
        self.end_headers()
        if self.command == "HEAD":
            return

        try:
            for block in self.server.past.bucket.blocks(version, span):
                self.wfile.write(block)
        except BackupFailed as error:
            print(f"{version.path} cannot be read: {error.args[0]}", flush=True)
            self.close_connection = True  # pgBackRest fails on the short body

    def _send(self, status: HTTPStatus, body: bytes = b"") -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def _listing(past: PastBucket, query: dict[str, str]) -> bytes:
    prefix = query.get("prefix", "")
    entries = {}
    for version in past.below(f"/{prefix}"):
        key = version.path[1:]
        if "delimiter" in query and (end := key.find("/", len(prefix))) >= 0:
            directory = key[: end + 1]
            entries[directory] = f"<CommonPrefixes><Prefix>{escape(directory)}</Prefix></CommonPrefixes>"
        else:
            written = times.show(times.from_seconds(version.written_s))
            about = f"<LastModified>{written}</LastModified><Size>{version.size}</Size>"
            entries[key] = f"<Contents><Key>{escape(key)}</Key>{about}</Contents>"
    listed = "".join(entries.values())
    return f"<ListBucketResult><IsTruncated>false</IsTruncated>{listed}</ListBucketResult>".encode()
