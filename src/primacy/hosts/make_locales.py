"""Print the locales that the C library lacks as JSON: {missing, unknown, near}. `make` generates them first.

They go into separate directories, because a running PostgreSQL would not reread the locale archive.
"""

from __future__ import annotations

import difflib
import json
import re
import subprocess
import sys
from pathlib import Path

SUPPORTED = Path("/usr/share/i18n/SUPPORTED")  # "de_DE.UTF-8 UTF-8"
GENERATED = Path("/etc/locale.gen")  # the locales that a C library upgrade regenerates


def main(verb: str, *wanted: str) -> None:
    missing = [name for name in wanted if not is_there(name)]
    lines = SUPPORTED.read_text().splitlines() if SUPPORTED.exists() else []
    known = {plain(line.split()[0]): line.split() for line in lines if line.strip()}
    unknown = [name for name in missing if plain(name) not in known] if known else []
    if verb == "make" and not unknown:
        for name in missing:
            make(*known[plain(name)])
        missing = [name for name in missing if not is_there(name)]
    near = [
        known[one][0] for name in unknown for one in difflib.get_close_matches(plain(name), known, 1, 0.5)
    ]
    print(json.dumps({"missing": missing, "unknown": unknown, "near": near}))


def is_there(name: str) -> bool:
    """True if the locale exists. Uses a new process, because the C library caches failed lookups."""
    program = "import locale, sys; locale.setlocale(locale.LC_COLLATE, sys.argv[1])"
    return subprocess.run((sys.executable, "-c", program, name), capture_output=True).returncode == 0


def plain(name: str) -> str:
    """Normalize a locale name: the C library treats de_DE.UTF-8 and de_DE.utf8 as the same."""
    return re.sub(r"[-]", "", name.lower())


def make(name: str, charmap: str) -> None:
    source = re.sub(r"\.[^@]*", "", name)
    subprocess.run(("localedef", "--no-archive", "-c", "-i", source, "-f", charmap, name), check=True)
    text = GENERATED.read_text() if GENERATED.exists() else ""
    if f"{name} {charmap}" not in text.splitlines():
        GENERATED.write_text(f"{text.rstrip()}\n{name} {charmap}\n".lstrip())


if __name__ == "__main__":
    main(*sys.argv[1:])
