"""Lists the files that roles install, as entries of the module file_set."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path

Entry = dict[str, str]


def aws_s3_entries(
    source_dir: str, *, program_dir: str, program: Sequence[Entry], share_dir: str, settings: str
) -> list[Entry]:
    """Return the extensions aws_s3 and aws_commons from `source_dir`, their program and its settings."""
    source = Path(source_dir)
    return [
        _directory(program_dir),
        _directory("/etc/primacy"),
        *program,
        _copy(source / "primacy-aws-s3", "/usr/local/bin", "0755"),
        *(_copy(file, f"{share_dir}/extension", "0644") for file in sorted(source.glob("aws_*"), key=str)),
        {"path": "/etc/primacy/aws_s3.json", "content": settings},
    ]


def private_entries(contents_by_directory: Mapping[str, Mapping[str, str]], group: str) -> list[Entry]:
    """Return the directories, and in them files that only root and `group` can read."""
    files = [
        {"path": f"{directory}/{name}", "content": content, "group": group, "mode": "0640"}
        for directory, contents in contents_by_directory.items()
        for name, content in contents.items()
    ]
    return [*map(_directory, contents_by_directory), *files]


def _directory(path: str) -> Entry:
    return {"path": path, "state": "directory"}


def _copy(file: Path, directory: str, mode: str) -> Entry:
    return {"path": f"{directory}/{file.name}", "mode": mode, "content": file.read_text("utf-8")}
