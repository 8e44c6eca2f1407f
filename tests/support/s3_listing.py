"""A read-only S3 on loopback with a very large archive: moto cannot hold 500,000 objects.

python -m tests.support.s3_listing    times `failoverctl backup status` on 500,000 segments, 50 ms a request
"""

from __future__ import annotations

import hashlib
import json
import os
import struct
import subprocess
import sys
import tempfile
import threading
import time
from bisect import bisect_left, bisect_right
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl, urlsplit

import zstandard

from primacy.node.backup.wal_gaps import name_of
from tests.support.certificates import Authority

_ENTRY = (
    '{"backrest-format":5,"backrest-version":"2.55.1","backup-archive-start":"000000010000000000000005",'
    '"backup-archive-stop":"000000010000000000000005","backup-error":false,"backup-info-repo-size-delta":3736934,'
    '"backup-info-size":31048938,"backup-lsn-start":"0/5000028","backup-lsn-stop":"0/5000120",'
    '"backup-timestamp-start":1798130817,"backup-timestamp-stop":1798130818,"backup-type":"full","db-id":%d,'
    '"option-online":true}'
)
BACKUP_INFO = f"""[backup:current]
20261124-164657F={_ENTRY % 1}
20261224-164657F={_ENTRY % 2}

[db]
db-id=2
db-system-id=7587000000000000001
db-version="17"
"""


def archive_of(count):
    """The objects of cluster `c`. Only the last segment has content: one commit."""
    last = bytearray(16 << 20)
    struct.pack_into("<HHIQ", last, 0, 0xD116, 2, 1, (count + 4) << 24)
    struct.pack_into("<IIQBB6xBBq", last, 40, 34, 731, 0, 0, 1, 255, 8, 851_500_000_000_000)
    checksum = hashlib.sha1(last).hexdigest()  # noqa: S324  # pgBackRest's
    names = (name_of(1, number) for number in range(5, count + 5))
    objects = {f"primacy/archive/c/17-2/{name[:16]}/{name}-{checksum}.zst": b"" for name in names}
    objects[max(objects)] = zstandard.compress(last)
    return objects | {"primacy/backup/c/backup.info": BACKUP_INFO.encode()}


def _page(keys, query):
    prefix, delimiter = query.get("prefix", ""), query.get("delimiter")
    index, found = bisect_right(keys, query.get("continuation-token", prefix)), []
    while len(found) < 1000 and index < len(keys) and (last := keys[index]).startswith(prefix):
        if delimiter and delimiter in last[len(prefix) :]:
            common = last[: last.index(delimiter, len(prefix)) + 1]
            found.append(f"<CommonPrefixes><Prefix>{common}</Prefix></CommonPrefixes>")
            index = bisect_left(keys, f"{common}~")
        else:
            found.append(
                f"<Contents><Key>{last}</Key><LastModified>2026-12-24T12:00:00.000Z</LastModified><ETag>&quot;"
                f"{'0' * 32}&quot;</ETag><ChecksumAlgorithm>CRC64NVME</ChecksumAlgorithm><Size>4000000</Size>"
                "<StorageClass>STANDARD</StorageClass></Contents>"
            )
            index += 1
    more = index < len(keys) and keys[index].startswith(prefix)
    token = f"<NextContinuationToken>{keys[index - 1]}</NextContinuationToken>" if more else ""
    head = f"{token}<EncodingType>url</EncodingType><IsTruncated>{str(more).lower()}</IsTruncated>"
    return f"<ListBucketResult>{head}{''.join(found)}</ListBucketResult>".encode()


@contextmanager
def served(objects, latency_s=0.0, tls=None):
    """Yields its endpoint, and the list of the requests so far."""
    keys, requests = sorted(objects), []

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self):
            requests.append(self.path)
            time.sleep(latency_s)
            url = urlsplit(self.path)
            key = url.path.removeprefix("/backups").lstrip("/")
            body = objects.get(key) if key else _page(keys, dict(parse_qsl(url.query)))
            self.send_response(404 if body is None else 200)
            body = b"<Error><Code>NoSuchKey</Code></Error>" if body is None else body
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_):
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.socket.listen(64)
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield f"{'https' if tls else 'http'}://127.0.0.1:{server.server_port}", requests
        server.shutdown()


def _benchmark(place: Path) -> None:
    import ssl

    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(*Authority(place).certificate("s3", "127.0.0.1"))
    with served(archive_of(500_000), 0.05, tls) as (endpoint, requests):
        (place / "pgbackrest.conf").write_text(
            "[global]\nrepo1-type=s3\nrepo1-path=/primacy\nrepo1-s3-bucket=backups\nrepo1-s3-uri-style=path\n"
            f"repo1-s3-region=eu-central-1\nrepo1-s3-endpoint={endpoint[8:]}\n"
            f"repo1-storage-ca-file={place}/ca.crt\n"
        )
        settings = {"stanza": "c", "retention_days": 7, "config": f"{place}/pgbackrest.conf"}
        (place / "backup.json").write_text(json.dumps(settings))
        program = (
            "import pathlib, sys; from primacy.node.backup import settings;"
            "from primacy.node.ctl import main as ctl;"
            "settings.PATH = pathlib.Path(sys.argv[1]); ctl.main(['backup', 'status'])"
        )
        began, keys = time.monotonic(), {"AWS_ACCESS_KEY_ID": "test", "AWS_SECRET_ACCESS_KEY": "test"}
        subprocess.run(
            (sys.executable, "-c", program, place / "backup.json"), env=os.environ | keys, check=True
        )
        print(f"{time.monotonic() - began:.1f} s, {len(requests)} requests")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as directory:
        _benchmark(Path(directory))
