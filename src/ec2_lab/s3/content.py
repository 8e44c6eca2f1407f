"""Store objects in files. Moto keeps them in memory, and reads a whole object to serve a range.

`Content` behaves like bytes where moto needs it to: it has a length, can be sliced and is read in blocks.
Completing a multipart upload or copying an object copies no data.

Simulated:
- [documented] a multipart upload becomes an object when it is completed <S3 API: CompleteMultipartUpload>
- [not simulated] full-object checksums of multipart uploads; ETags are correct
- [not simulated] lifecycle rules are stored and returned, but never delete anything
"""

from __future__ import annotations

import contextlib
import hashlib
import os
import tempfile
import threading
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

BLOCK_BYTES = 1 << 20
PART_BYTES_MIN = 5 << 20


class _File:
    """A file that is deleted with the last object that refers to it."""

    def __init__(self, data: bytes) -> None:
        handle, self.path = tempfile.mkstemp(prefix="object-")
        with os.fdopen(handle, "wb") as file:
            file.write(data)

    def __getstate__(self) -> str:
        """Save only the name: a copy of the lab has the file in a different directory."""
        return Path(self.path).name

    def __setstate__(self, name: str) -> None:
        self.path = str(Path(tempfile.gettempdir(), name))

    def __del__(self) -> None:
        with contextlib.suppress(OSError, AttributeError):
            os.unlink(self.path)  # noqa: PTH108 - pathlib may be gone when the process ends


class Content:
    """An object's data, as a sequence of file ranges."""

    def __init__(self, spans: Iterable[tuple[_File, int, int]] = ()) -> None:
        self._spans = tuple(span for span in spans if span[2])  # file, offset, size
        self._size = sum(size for _, _, size in self._spans)

    @classmethod
    def of(cls, data: bytes) -> Content:
        return cls([(_File(data), 0, len(data))] if data else ())

    @classmethod
    def joined(cls, parts: Iterable[Content]) -> Content:
        return cls(span for part in parts for span in part._spans)

    def __deepcopy__(self, _memo: dict[int, Any]) -> Content:
        return self  # a copied _File would delete the shared file when collected

    def __len__(self) -> int:
        return self._size

    def __getitem__(self, wanted: slice) -> Content:
        begin, end, _ = wanted.indices(self._size)
        return Content(self._between(begin, end))

    def __iter__(self) -> Iterator[bytes]:
        for stored, offset, size in self._spans:
            with Path(stored.path).open("rb", buffering=0) as file:
                file.seek(offset)
                left = size
                while left and (block := file.read(min(left, BLOCK_BYTES))):
                    left -= len(block)
                    yield block

    def _between(self, begin: int, end: int) -> Iterator[tuple[_File, int, int]]:
        at = 0
        for stored, offset, size in self._spans:
            first, last = max(begin - at, 0), min(end - at, size)
            if first < last:
                yield stored, offset + first, last - first
            at += size


class _Forgetful(list[Any]):
    """A list that stays empty. Moto tracks every object it creates, so none would ever be freed."""

    def append(self, _: Any) -> None: ...


def keep_on_disk(directory: Path) -> None:
    """Patch moto, for the whole process, to store object data in this directory."""
    from moto.s3 import models

    tempfile.tempdir = str(directory)
    key: Any = models.FakeKey
    multipart: Any = models.FakeMultipart
    marker: Any = models.FakeDeleteMarker
    for model in (key, multipart, marker):
        model.instances_tracked = _Forgetful()
    key.value = property(lambda key: key._content, _set_value)
    key.etag = property(_etag)
    key.dispose = _dispose
    key.__getstate__, key.__setstate__ = _get_state, _set_state
    multipart.complete = _complete


def _set_value(key: Any, value: Content | bytes | str) -> None:
    data = value.encode() if isinstance(value, str) else value
    key._content = data if isinstance(data, Content) else Content.of(data)
    key.contentsize = len(key._content)


def _get_state(key: Any) -> dict[str, object]:
    """Return the key's state without the object data, which moto would include."""
    return {name: value for name, value in vars(key).items() if name not in ("lock", "_value_buffer")}


def _set_state(key: Any, state: dict[str, object]) -> None:
    vars(key).update(state, lock=threading.Lock())


def _etag(key: Any) -> str:
    if key._etag is None:
        digest = hashlib.md5(usedforsecurity=False)
        for block in key._content:
            digest.update(block)
        key._etag = digest.hexdigest()
    return f'"{key._etag}"'


def _dispose(key: Any, garbage: bool = False) -> None:  # noqa: ARG001 - moto's own signature
    key.disposed, key._content = True, Content()


def _complete(multipart: Any, named: Iterable[tuple[int, str]]) -> tuple[Content, str, None]:
    """Replace FakeMultipart.complete with a version that reads no data."""
    from moto.s3.exceptions import EntityTooSmall, InvalidPart, MalformedXML

    parts: list[Any] = []
    for number, etag in named:
        part = multipart.parts.get(number)
        if part is None or part.etag.strip('"') != etag.strip('"'):
            raise InvalidPart
        if parts and parts[-1].contentsize < PART_BYTES_MIN:
            raise EntityTooSmall
        parts.append(part)
    if not parts:
        raise MalformedXML
    digests = b"".join(bytes.fromhex(part.etag.strip('"')) for part in parts)
    etag = hashlib.md5(digests, usedforsecurity=False).hexdigest()
    return Content.joined(part.value for part in parts), f"{etag}-{len(parts)}", None
