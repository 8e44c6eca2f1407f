"""Tests new settings on a scratch server. No other server is touched."""

from __future__ import annotations

import difflib
import re
import shutil
import tempfile
from pathlib import Path

from ..common import isolation, programs

INITDB = ("-U", "postgres", "-A", "reject", "-E", "UTF8", "--no-locale", "--no-sync")
TIMEOUT_S = 300
# Log lines of a healthy server, and lines that only repeat another error.
HARMLESS = re.compile(
    r"starting PostgreSQL|listening on|(the )?database system (is|was)|configuration file .* contains errors"
    r"|could not load /|could not load pg_hba.conf|aborting startup|skipping missing configuration file"
)


def problems(
    bin_dir: str, config_dir: str, files: dict[str, str], writable_paths: list[str], dry: bool = False
) -> list[str]:
    """Return what is wrong. Starts no server if `files` are unchanged or PostgreSQL is not installed yet.

    With `dry` it starts none at all, and changed files count as a problem.
    """
    found = [
        f"postgresql_writable_paths has {path}, which is not a directory"
        for path in writable_paths
        if not Path(path).is_dir()
    ]
    if differs(Path(config_dir), files) and Path(bin_dir, "initdb").exists():
        if dry:
            return [*found, "the new settings were not tested"]
        scratch = tempfile.mkdtemp(prefix="try-server-", dir="/var/tmp")  # not a tmpfs
        try:
            shutil.chown(scratch, "postgres", "postgres")
            texts = {name: text.replace(config_dir, scratch) for name, text in files.items()}
            found += Trial(Path(bin_dir), texts, Path(scratch)).problems()
        finally:
            shutil.rmtree(scratch, ignore_errors=True)
    return found


def differs(place: Path, files: dict[str, str]) -> bool:
    return any(not (place / n).is_file() or (place / n).read_text() != text for n, text in files.items())


class Trial:
    """A scratch server with the configuration files `texts`."""

    def __init__(self, bin_dir: Path, texts: dict[str, str], scratch: Path) -> None:
        self.bin, self.texts = bin_dir, texts
        self.scratch, self.data, self.log = scratch, scratch / "data", scratch / "log"

    def problems(self) -> list[str]:
        for name, text in {**self.texts, "agent.conf": ""}.items():
            (self.scratch / name).write_text(text)
        initdb = self.run("initdb", "-D", self.data, *INITDB)
        if not initdb.ok:
            return [f"initdb failed: {initdb.err.strip()}"]

        version = int((self.data / "PG_VERSION").read_text())
        own = {
            **isolation.settings(version),
            "fsync": "off",
            "log_line_prefix": "",
            "config_file": self.scratch / "postgresql.conf",
            "data_directory": self.data,
            "unix_socket_directories": self.scratch,
        }
        options = " ".join(f"-c {name}='{value}'" for name, value in own.items())
        control = ("pg_ctl", "-D", self.data, "-s", "-w", "-t", str(TIMEOUT_S))
        try:
            started = self.run(*control, "-l", self.log, "-o", options, "start")
            if not started.ok:
                log = self.log.read_text(errors="replace") if self.log.exists() else started.err
                return self.errors_in(log)
            return self.session()
        finally:
            self.run(*control, "-m", "immediate", "stop")

    def session(self) -> list[str]:
        """Return errors that appear only when a session starts, as from session_preload_libraries."""
        port = (self.data / "postmaster.pid").read_text().splitlines()[3]
        done = self.run("psql", "-XAtq", "-h", self.scratch, "-p", port, "-d", "postgres", "-c", "select 1")
        return [] if done.ok else self.errors_in(done.err)

    def run(self, program: str, *args: object) -> programs.Finished:
        argv = (str(self.bin / program), *map(str, args))
        return programs.run(argv, user="postgres", timeout_s=TIMEOUT_S * 2)

    def errors_in(self, log: str) -> list[str]:
        """Return each error in the log, with its hint and the configuration line that caused it."""
        found = []
        for part in re.split(r"^(?=(?:LOG|WARNING|ERROR|FATAL|PANIC|psql: error):)", log, flags=re.MULTILINE):
            text = re.sub(r"^(?:LOG|WARNING|ERROR|FATAL|PANIC): ", "", " ".join(part.split()))
            if text and not HARMLESS.match(text):
                found.append(self.with_context(text).replace(f"{self.scratch}/", ""))
        return found or [log.strip()]

    def with_context(self, text: str) -> str:
        line = re.search(r' CONTEXT: line (\d+) of configuration file ".*/([\w.]+)"', text)
        if line:
            written = " ".join(self.texts[line[2]].splitlines()[int(line[1]) - 1].split())
            text = f"{text.replace(line[0], '')} in the line '{written}' of {line[2]}"
        unknown = re.search(r'unrecognized configuration parameter "([^"]+)"', text)
        if unknown:
            rows = self.run("postgres", "--describe-config").out.splitlines()
            near = difflib.get_close_matches(unknown[1].lower(), [row.split("\t")[0] for row in rows], 1)
            text += f" (did you mean {near[0]}?)" if near else ""
        return text
