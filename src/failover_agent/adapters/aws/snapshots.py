"""Named snapshots: copies of one backup inside the bucket, which no retention ever ends.

pgBackRest cannot keep a single backup for longer than the others. A copy is a repository of its own, with
that one backup: `--repo1-path=/primacy/manual/NAME --set=LABEL --type=immediate` restores it.
"""

from __future__ import annotations

import configparser
import json
from collections.abc import Callable, Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import botocore.session
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

from failover_agent.errors import BackupFailed, ConfigRefused

AT_ONCE = 8
MARK = "snapshot.json"  # written last: a copy without it was never ended


class Snapshots:
    def __init__(self, config: Path) -> None:
        """With the bucket that pgBackRest's configuration names. Raises ConfigRefused."""
        told = configparser.ConfigParser(delimiters="=", interpolation=None)
        try:
            told.read_string(config.read_text())
            place = told["global"]
            self._bucket = place["repo1-s3-bucket"]
            self._root = place["repo1-path"].strip("/")
            self._key = place.get("repo1-s3-kms-key-id", "")
            self._s3: Any = botocore.session.get_session().create_client(
                "s3",
                region_name=place["repo1-s3-region"],
                endpoint_url=f"https://{place['repo1-s3-endpoint']}",
                verify=place.get("repo1-storage-ca-file") or None,
                config=Config(
                    s3={"addressing_style": "path"} if place.get("repo1-s3-uri-style") == "path" else None,
                    max_pool_connections=AT_ONCE,
                    retries={"mode": "standard"},
                ),
            )
        except (OSError, KeyError, configparser.Error) as error:
            raise ConfigRefused.about(
                str(config),
                value=f"it names no bucket ({error})",
                expected="what site.yml writes",
                hint="Run site.yml: it writes the file anew.",
            ) from error

    def all(self) -> list[dict[str, Any]]:
        """By name, with what `keep` was told; only the name where it never ended. Raises BackupFailed."""
        with self._told():
            return [{"name": name, **self._read(name)} for name in self._names()]

    def keep(self, name: str, stanza: str, about: Mapping[str, object]) -> None:
        """Copy the backup `about["label"]`, and what pgBackRest must know of it. Raises BackupFailed."""
        kinds = ("archive", "backup")
        infos = [f"{kind}/{stanza}/{kind}.info{end}" for kind in kinds for end in ("", ".copy")]
        with self._told():
            backup = self._keys(f"{self._root}/backup/{stanza}/{about['label']}/")
            sources = [*(f"{self._root}/{info}" for info in infos), *backup]
            self._each(lambda key: self._copy(key, name), sources)
            text = json.dumps(dict(about)).encode()
            self._s3.put_object(
                Bucket=self._bucket, Key=f"{self._place(name)}/{MARK}", Body=text, **self._sealed()
            )

    def delete(self, name: str) -> None:
        """Raises BackupFailed."""
        with self._told():
            keys = sorted(self._keys(f"{self._place(name)}/"), key=lambda key: not key.endswith(f"/{MARK}"))
            for some in (keys[:1], keys[1:]):
                self._each(lambda key: self._s3.delete_object(Bucket=self._bucket, Key=key), some)

    def _place(self, name: str) -> str:
        return f"{self._root}/manual/{name}"

    def _copy(self, key: str, name: str) -> None:
        to = f"{self._place(name)}/{key.removeprefix(f'{self._root}/')}"
        source = {"Bucket": self._bucket, "Key": key}
        self._s3.copy_object(Bucket=self._bucket, Key=to, CopySource=source, **self._sealed())

    def _sealed(self) -> dict[str, str]:
        return {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": self._key} if self._key else {}

    def _read(self, name: str) -> dict[str, Any]:
        try:
            found = self._s3.get_object(Bucket=self._bucket, Key=f"{self._place(name)}/{MARK}")
        except self._s3.exceptions.NoSuchKey:
            return {}
        told: dict[str, Any] = json.loads(found["Body"].read())
        return told

    def _names(self) -> Iterator[str]:
        """A bucket with versions may still list a folder all of whose files are deleted."""
        root = self._place("")
        for page in self._pages(Prefix=root, Delimiter="/"):
            folders = (found["Prefix"] for found in page.get("CommonPrefixes", ()))
            yield from (folder.removeprefix(root).strip("/") for folder in folders if any(self._keys(folder)))

    def _keys(self, prefix: str) -> Iterator[str]:
        for page in self._pages(Prefix=prefix):
            yield from (found["Key"] for found in page.get("Contents", ()))

    def _pages(self, **asked: str) -> Iterator[Mapping[str, Any]]:
        yield from self._s3.get_paginator("list_objects_v2").paginate(Bucket=self._bucket, **asked)

    def _each(self, work: Callable[[str], object], keys: Iterable[str]) -> None:
        with ThreadPoolExecutor(AT_ONCE) as pool:
            list(pool.map(work, keys))

    @contextmanager
    def _told(self) -> Iterator[None]:
        try:
            yield
        except (BotoCoreError, ClientError) as error:
            raise BackupFailed.about(
                f"bucket {self._bucket}",
                value=str(error),
                expected="an answer",
                hint="Does this node reach S3? `playbooks/provision.yml` gives its role the rights.",
            ) from error
