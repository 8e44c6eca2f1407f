"""Test new settings on a scratch server, and print the problems as JSON. No other server is touched.

Reads {bin_dir, config_dir, files: {name: text}, writable_paths} from standard input. Starts no server if the
files are unchanged or PostgreSQL is not installed yet.
"""

from __future__ import annotations

import difflib
import json
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

AS_POSTGRES = ("setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups", "--reset-env")
INITDB = ("-U", "postgres", "-A", "reject", "-E", "UTF8", "--no-locale", "--no-sync")
TIMEOUT_S = 300
# Make the scratch server unreachable and small, and keep it away from the real server's files and archive.
ASIDE = {
    "listen_addresses": "",
    "shared_buffers": "16MB",
    "huge_pages": "off",
    "min_dynamic_shared_memory": "0",
    "archive_mode": "off",
    "external_pid_file": "",
    "synchronous_standby_names": "",
    "fsync": "off",
    "log_line_prefix": "",
    "log_error_verbosity": "default",
    "log_min_messages": "warning",
    "lc_messages": "C",
}
# Log lines of a healthy server, and lines that only repeat another error.
NO_COMPLAINT = re.compile(
    r"starting PostgreSQL|listening on|(the )?database system (is|was)|configuration file .* contains errors"
    r"|could not load /|could not load pg_hba.conf|aborting startup"
)


def main() -> None:
    wish = json.load(sys.stdin)
    problems = [
        f"postgresql_writable_paths has {path}, which is not a directory"
        for path in wish["writable_paths"]
        if not Path(path).is_dir()
    ]
    if differs(Path(wish["config_dir"]), wish["files"]) and Path(wish["bin_dir"], "initdb").exists():
        scratch = Path(tempfile.mkdtemp(prefix="try-server-", dir="/var/tmp"))  # not a tmpfs
        try:
            shutil.chown(scratch, "postgres", "postgres")
            problems += Trial(wish, scratch).problems()
        finally:
            shutil.rmtree(scratch, ignore_errors=True)
    print(json.dumps(problems))


def differs(place: Path, files: dict[str, str]) -> bool:
    return any(not (place / n).is_file() or (place / n).read_text() != text for n, text in files.items())


class Trial:
    def __init__(self, wish: dict[str, Any], scratch: Path) -> None:
        self.bin = Path(wish["bin_dir"])
        self.scratch, self.data, self.log = scratch, scratch / "data", scratch / "log"
        self.texts = {
            name: text.replace(wish["config_dir"], str(scratch)) for name, text in wish["files"].items()
        }

    def problems(self) -> list[str]:
        for name, text in {**self.texts, "agent.conf": ""}.items():
            (self.scratch / name).write_text(text)
        made = self.run("initdb", "-D", self.data, *INITDB)
        if made.returncode != 0:
            return [f"initdb failed: {made.stderr.strip()}"]
        own = {
            **ASIDE,
            "config_file": self.scratch / "postgresql.conf",
            "data_directory": self.data,
            "unix_socket_directories": self.scratch,
        }
        if int((self.data / "PG_VERSION").read_text()) < 14:
            del own["min_dynamic_shared_memory"]  # added in PostgreSQL 14
        options = " ".join(f"-c {name}='{value}'" for name, value in own.items())
        control = ("pg_ctl", "-D", self.data, "-s", "-w", "-t", str(TIMEOUT_S))
        try:
            started = self.run(*control, "-l", self.log, "-o", options, "start")
            if started.returncode != 0:
                log = self.log.read_text(errors="replace") if self.log.exists() else started.stderr
                return self.complaints(log)
            return self.session()
        finally:
            self.run(*control, "-m", "immediate", "stop")

    def session(self) -> list[str]:
        """Return errors that appear only when a session starts, as from session_preload_libraries."""
        port = (self.data / "postmaster.pid").read_text().splitlines()[3]
        come = self.run("psql", "-XAtq", "-h", self.scratch, "-p", port, "-d", "postgres", "-c", "select 1")
        return [] if come.returncode == 0 else self.complaints(come.stderr)

    def run(self, program: str, *words: object) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            (*AS_POSTGRES, str(self.bin / program), *map(str, words)),
            capture_output=True,
            text=True,
            errors="replace",
            timeout=TIMEOUT_S * 2,
            cwd="/",
        )

    def complaints(self, log: str) -> list[str]:
        """Return each error in the log, with its hint and the configuration line that caused it."""
        found = []
        for said in re.split(r"^(?=(?:LOG|WARNING|ERROR|FATAL|PANIC|psql: error):)", log, flags=re.MULTILINE):
            text = re.sub(r"^(?:LOG|WARNING|ERROR|FATAL|PANIC): ", "", " ".join(said.split()))
            if text and not NO_COMPLAINT.match(text):
                found.append(self.placed(text).replace(f"{self.scratch}/", ""))
        return found or [log.strip()]

    def placed(self, text: str) -> str:
        line = re.search(r' CONTEXT: line (\d+) of configuration file ".*/([\w.]+)"', text)
        if line:
            written = " ".join(self.texts[line[2]].splitlines()[int(line[1]) - 1].split())
            text = f"{text.replace(line[0], '')} in the line '{written}' of {line[2]}"
        unknown = re.search(r'unrecognized configuration parameter "([^"]+)"', text)
        if unknown:
            rows = self.run("postgres", "--describe-config").stdout.splitlines()
            near = difflib.get_close_matches(unknown[1].lower(), [row.split("\t")[0] for row in rows], 1)
            text += f" (did you mean {near[0]}?)" if near else ""
        return text


if __name__ == "__main__":
    main()
