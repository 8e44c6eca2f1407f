"""Streams one object from S3 to a socket, or from a socket to S3, in constant memory."""

from __future__ import annotations

import base64
import gzip
import io
import socket
import sys
import zlib
from collections import deque
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, TypedDict, cast

import botocore.session
from botocore.config import Config
from botocore.exceptions import (
    BotoCoreError,
    ClientError,
    IncompleteReadError,
    ReadTimeoutError,
    ResponseStreamingError,
)

from . import Failed

if TYPE_CHECKING:
    from mypy_boto3_s3 import S3Client
    from mypy_boto3_s3.type_defs import CompletedPartTypeDef, CreateMultipartUploadRequestTypeDef

BLOCK_BYTES = 1 << 20
PART_BYTES = 8 << 20
PARTS_IN_FLIGHT = 3
PARTS_MAX = 10_000  # S3's limit for one object
FILE_BYTES = 6 << 30  # as on RDS
READ_TRIES = 5
GZIP_MAGIC = b"\x1f\x8b\x08"
# By S3's error code or HTTP status: the SQLSTATE and the hint.
_REMEDIES = {
    "NoSuchKey": ("58P01", "Check file_path: it is the whole key, without the bucket or a leading slash."),
    "NoSuchBucket": ("58P01", "Create the bucket, or correct its name."),
    "AccessDenied": (
        "42501",
        "Run `primacy apply` on the controller. Check the bucket's policy, and primacy_s3_kms_keys.",
    ),
    "InvalidAccessKeyId": ("28000", "Check the credentials."),
    "SignatureDoesNotMatch": ("28000", "Check the credentials."),
    "ExpiredToken": ("28000", "Check the credentials."),
    "412": ("58000", "The object was replaced during the import. Import it again."),
}
_OTHERWISE = ("58000", "Check the region, and that this node reaches S3 there. Then try again.")


@contextmanager
def reported(request: dict[str, Any]) -> Iterator[None]:
    """Convert the errors of S3 and gzip to Failed."""
    verb = "import from" if request["direction"] == "import" else "export to"
    what = f"could not {verb} s3://{request['bucket']}/{request['key']}"
    try:
        yield
    except (BotoCoreError, ClientError) as error:
        answer = getattr(error, "response", None) or {}
        code, status = (
            answer.get("Error", {}).get("Code"),
            answer.get("ResponseMetadata", {}).get("HTTPStatusCode"),
        )
        sqlstate, hint = _REMEDIES.get(code) or _REMEDIES.get(str(status), _OTHERWISE)
        raise Failed(f"{what}: {error}", hint, sqlstate) from error
    except (gzip.BadGzipFile, EOFError, zlib.error) as error:
        hint = "Upload it again. Only a file in gzip format may have Content-Encoding: gzip."
        raise Failed(f"{what}: invalid gzip data: {error}", hint, "22000") from error


def begin(settings: dict[str, Any], request: dict[str, Any]) -> Download | Upload:
    """Return the requested transfer, without calling S3 yet."""
    session = botocore.session.get_session()
    session.set_config_variable("metadata_service_num_attempts", 3)
    client = session.create_client(
        "s3",
        request["region"] or settings["region"],
        endpoint_url=settings["endpoint_url"] or None,
        verify=settings["ca_file"] or None,
        aws_access_key_id=request.get("access_key") or None,
        aws_secret_access_key=request.get("secret_key") or None,
        aws_session_token=request.get("session_token") or None,
        config=Config(connect_timeout=10, read_timeout=60, retries={"mode": "standard", "max_attempts": 4}),
    )
    s3 = cast("S3Client", client)
    if request["direction"] == "import":
        return Download(s3, request)
    return Upload(s3, request, settings.get("file_bytes", FILE_BYTES))


class Download(io.RawIOBase):
    """An object as a file. It resumes where a connection breaks, as an idle one may while COPY waits."""

    def __init__(self, s3: S3Client, request: dict[str, Any]) -> None:
        self._s3 = s3
        self._bucket: str = request["bucket"]
        self._key: str = request["key"]
        self._etag = ""
        self._bytes = 0
        self._body: Any = None
        self._offset = 0

    def stream(self, peer: socket.socket) -> None:
        first = self._s3.get_object(Bucket=self._bucket, Key=self._key)
        self._body = first["Body"]
        self._etag = first.get("ETag", "")
        self._bytes = first.get("ContentLength", 0)
        self._offset = 0
        plain = io.BufferedReader(self, BLOCK_BYTES)
        is_gzip = "gzip" in first.get("ContentEncoding", "") or plain.peek().startswith(GZIP_MAGIC)
        source = gzip.GzipFile(fileobj=plain) if is_gzip else plain
        while block := source.read(BLOCK_BYTES):
            try:
                peer.sendall(block)
            except ConnectionError:  # COPY stops reading at an error or at the end-of-data marker
                return

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        for _ in range(READ_TRIES - 1):
            try:
                return self._read(buffer)
            except (IncompleteReadError, ReadTimeoutError, ResponseStreamingError):
                rest = self._s3.get_object(
                    Bucket=self._bucket, Key=self._key, Range=f"bytes={self._offset}-", IfMatch=self._etag
                )
                self._body = rest["Body"]
        return self._read(buffer)

    def _read(self, buffer: Any) -> int:
        block = self._body.read(len(buffer))
        buffer[: len(block)] = block
        self._offset += len(block)
        return len(block)

    def finish(self) -> dict[str, int]:
        return {"bytes": self._bytes}

    def discard(self) -> None:
        """Do nothing: PostgreSQL rolls back the rows."""


class _UploadId(TypedDict):
    Bucket: str
    Key: str
    UploadId: str


@dataclass
class _File:
    """One multipart upload."""

    upload: _UploadId
    parts: list[Future[CompletedPartTypeDef]] = field(default_factory=list)
    size: int = 0
    is_full: bool = False
    is_published: bool = False


class Upload:
    """The output of COPY as multipart uploads, which stay invisible until `finish`."""

    def __init__(self, s3: S3Client, request: dict[str, Any], file_bytes: int) -> None:
        self._s3, self._request, self._file_bytes = s3, request, file_bytes
        self._files: list[_File] = []
        self._buffer = bytearray()
        self._pool = ThreadPoolExecutor(PARTS_IN_FLIGHT)
        self._in_flight: deque[Future[CompletedPartTypeDef]] = deque()
        options = request["options"]
        self._quote = options.get("quote", '"').encode() if options.get("format") == "csv" else b""
        self._quotes = 0  # seen so far: a newline after an even number ends a row
        self._can_split = options.get("format") != "binary" and (
            options.get("escape", "").encode() in (b"", self._quote)
        )

    def stream(self, peer: socket.socket) -> None:
        with peer.makefile("rb") as source:
            while block := source.read(BLOCK_BYTES):
                self._buffer += block
                while len(self._buffer) >= PART_BYTES:
                    self._send_part()

    def finish(self) -> dict[str, int]:
        while self._buffer or not self._files:
            self._send_part()
        uploaded = [(file, [part.result() for part in file.parts]) for file in self._files]
        for file, parts in reversed(uploaded):  # whoever sees the first file finds the others
            self._s3.complete_multipart_upload(**file.upload, MultipartUpload={"Parts": parts})
            file.is_published = True
        files, self._files = self._files, []
        return {"files": len(files), "bytes": sum(file.size for file in files)}

    def discard(self) -> None:
        """Remove what an unfinished export has stored."""
        self._pool.shutdown(cancel_futures=True)  # a part in flight could outlive the abort
        while self._files:
            file = self._files.pop()
            try:
                if file.is_published:
                    self._s3.delete_object(Bucket=file.upload["Bucket"], Key=file.upload["Key"])
                else:
                    self._s3.abort_multipart_upload(**file.upload)
            except (BotoCoreError, ClientError) as error:
                print(f"aws_s3: could not remove {file.upload}: {error}", file=sys.stderr, flush=True)

    def _send_part(self) -> None:
        if not self._files or self._files[-1].is_full:
            self._files.append(self._create(len(self._files) + 1))
        file, part = self._files[-1], self._buffer[:PART_BYTES]
        if len(file.parts) == PARTS_MAX:
            raise Failed(
                f"the export exceeds {PARTS_MAX * PART_BYTES >> 30} GiB, and its format cannot be split",
                "Export fewer rows at a time, or use text, or CSV without ESCAPE.",
                "54000",
            )
        if end := self._can_split and self._row_end(part, max(self._file_bytes - file.size - 1, 0)):
            part, file.is_full = part[:end], True
        del self._buffer[: len(part)]
        self._quotes += part.count(self._quote) if self._quote else 0
        file.size += len(part)
        if len(self._in_flight) == PARTS_IN_FLIGHT:
            self._in_flight.popleft().result()
        file.parts.append(self._pool.submit(self._upload, file, len(file.parts) + 1, part))
        self._in_flight.append(file.parts[-1])

    def _row_end(self, part: bytearray, start: int) -> int:
        """Return the offset after the first row that ends at or after `start`, or 0."""
        quotes, counted = self._quotes, 0
        while end := part.find(b"\n", max(start, counted)) + 1:
            quotes += part.count(self._quote, counted, end) if self._quote else 0
            if quotes % 2 == 0:
                return end
            counted = end
        return 0

    def _create(self, number: int) -> _File:
        key = self._request["key"] + (f"_part{number}" if number > 1 else "")
        bucket = self._request["bucket"]
        request: CreateMultipartUploadRequestTypeDef = {
            "Bucket": bucket,
            "Key": key,
            "ChecksumAlgorithm": "CRC32",
        }
        if self._request["kms_key"]:
            request["ServerSideEncryption"] = "aws:kms"
            request["SSEKMSKeyId"] = self._request["kms_key"]
        created = self._s3.create_multipart_upload(**request)
        return _File({"Bucket": bucket, "Key": key, "UploadId": created["UploadId"]})

    def _upload(self, file: _File, number: int, part: bytearray) -> CompletedPartTypeDef:
        checksum = base64.b64encode(zlib.crc32(part).to_bytes(4, "big")).decode()
        body = cast("bytes", part)  # botocore takes a bytearray too, which saves a copy
        uploaded = self._s3.upload_part(**file.upload, PartNumber=number, ChecksumCRC32=checksum, Body=body)
        return {"PartNumber": number, "ChecksumCRC32": checksum, "ETag": uploaded["ETag"]}
