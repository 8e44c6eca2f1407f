"""Finds and generates the locales that the C library lacks.

They go into separate directories, because a running PostgreSQL would not reread the locale archive.
"""

from __future__ import annotations

import difflib
import re
import sys
from pathlib import Path

from .system import must, run

SUPPORTED = Path("/usr/share/i18n/SUPPORTED")  # "de_DE.UTF-8 UTF-8"
GENERATED = Path("/etc/locale.gen")  # the locales that a C library upgrade regenerates


def find(names: list[str]) -> dict[str, list[str]]:
    """Return the locales that are missing, those that do not exist, and similar names."""
    return _search(names, generate=False)


def make_locales(names: list[str], dry: bool = False) -> dict[str, object]:
    """Generate the missing locales, and return what `find` does afterwards."""
    before = find(names)
    return {"changed": bool(before["missing"]), **(before if dry else _search(names, generate=True))}


def _search(names: list[str], *, generate: bool) -> dict[str, list[str]]:
    missing = [name for name in names if not is_there(name)]
    lines = SUPPORTED.read_text().splitlines() if SUPPORTED.exists() else []
    supported = {plain(line.split()[0]): line.split() for line in lines if line.strip()}
    for name, charmap in list(supported.values()):
        if "." not in name and charmap == "UTF-8":  # Debian's en_IN is en_IN.UTF-8 elsewhere
            spelled_out = re.sub("(@|$)", r".UTF-8\1", name, count=1)
            supported.setdefault(plain(spelled_out), [spelled_out, charmap])
    unknown = [name for name in missing if plain(name) not in supported] if supported else []
    if generate and not unknown:
        for name in missing:
            make(*supported[plain(name)])
        missing = [name for name in missing if not is_there(name)]
    near = (one for name in unknown for one in difflib.get_close_matches(plain(name), supported, 1, 0.5))
    return {"missing": missing, "unknown": unknown, "near": [supported[one][0] for one in near]}


def is_there(name: str) -> bool:
    """True if the locale exists. Uses a new process, because the C library caches failed lookups."""
    program = "import locale, sys; locale.setlocale(locale.LC_COLLATE, sys.argv[1])"
    return run(sys.executable, "-c", program, name).ok


def plain(name: str) -> str:
    """Normalize a locale name: the C library treats de_DE.UTF-8 and de_DE.utf8 as the same."""
    return re.sub(r"[-]", "", name.lower())


def make(name: str, charmap: str) -> None:
    source = re.sub(r"\.[^@]*", "", name)
    hint = "reinstall the package locales on this host, then repeat the command."
    must("LocaleMissing", hint, "localedef", "--no-archive", "-c", "-i", source, "-f", charmap, name)
    text = GENERATED.read_text() if GENERATED.exists() else ""
    if f"{name} {charmap}" not in text.splitlines():
        GENERATED.write_text(f"{text.rstrip()}\n{name} {charmap}\n".lstrip())
