"""Installs the pinned clients under .cache, and names the command that starts each."""

from __future__ import annotations

import fcntl
import hashlib
import shutil
import subprocess
import sys
from pathlib import Path

from rehearsal.cluster import ROOT

HERE = Path(__file__).parent
PROGRAMS = HERE / "programs"
PINS = [HERE / name for name in ("requirements.txt", "package.json", "package-lock.json")]
NEEDED = {"node": "nodejs", "npm": "npm", "javac": "default-jdk-headless"}
# Debian keeps one version of it per release, so the release is the pin.
JDBC = "libpostgresql-jdbc-java"


def install() -> dict[str, list[str]]:
    """Return the clients' commands by name."""
    missing = [package for program, package in NEEDED.items() if not shutil.which(program)]
    assert not missing, f"the clients need more programs: apt-get install {' '.join(missing)}"
    digest = hashlib.sha256(b"".join(pin.read_bytes() for pin in PINS)).hexdigest()[:12]
    place = ROOT / ".cache/clients" / digest
    jar = place / "usr/share/java/postgresql.jar"
    place.parent.mkdir(parents=True, exist_ok=True)
    with place.with_suffix(".lock").open("w") as lock:  # two test files may run side by side
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (place / "complete").exists():
            download(place)
        subprocess.run(["javac", "-cp", jar, "-d", place, *PROGRAMS.glob("*.java")], check=True)
    python = {
        path.stem.removesuffix("_client"): [f"{place}/venv/bin/python", "-B", str(path)]
        for path in sorted(PROGRAMS.glob("*_client.py"))
    }
    return python | {
        "node": ["env", f"NODE_PATH={place}/node_modules", "node", f"{PROGRAMS}/node_client.js"],
        "jdbc": ["java", "-XX:TieredStopAtLevel=1", "-cp", f"{jar}:{place}", "JdbcClient"],
    }


def install_stranded() -> dict[str, list[str]]:
    """Return the commands of the clients that wait for a lost node."""
    commands = install()
    return {
        "node": [*commands["node"][:-1], f"{PROGRAMS}/stranded.js"],
        "jdbc": [*commands["jdbc"][:-1], "Stranded"],
    }


def download(place: Path) -> None:
    def run(*words: str | Path) -> None:
        subprocess.run(words, cwd=place, check=True, stdin=subprocess.DEVNULL)

    shutil.rmtree(place, ignore_errors=True)
    place.mkdir(parents=True)
    for pin in PINS:
        shutil.copy(pin, place)
    uv = Path(sys.executable).with_name("uv")
    run(uv, "venv", "--quiet", "--python", sys.executable, "venv")
    run(uv, "pip", "install", "--quiet", "--compile-bytecode", "--python", "venv", "-r", "requirements.txt")
    run("npm", "ci", "--silent", "--ignore-scripts", "--no-audit", "--no-fund")
    run("apt-get", "download", "-qq", JDBC)
    run("dpkg-deb", "--extract", next(place.glob(f"{JDBC}_*.deb")), ".")
    (place / "complete").touch()
