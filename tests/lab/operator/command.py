"""Runs `primacy` against a test's cluster, as an operator would."""

from __future__ import annotations

import contextlib
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from rehearsal.cluster import ROOT, Cluster

PRIMACY = str(Path(sys.executable).with_name("primacy"))


def environment(cluster: Cluster) -> dict[str, str]:
    """Return the environment in which `primacy` finds this cluster. Its cache is removed with the lab."""
    lab = cluster.lab.environment()
    cache = Path(lab["PRIMACY_SECRETS_DIR"]).with_name("cache")
    return lab | {"ANSIBLE_INVENTORY": str(ROOT / cluster.inventory), "XDG_CACHE_HOME": str(cache)}


def primacy(
    cluster: Cluster,
    *words: str,
    stdin: str = "",
    check: bool = True,
    timeout_s: float = 180,
    cache: Path | None = None,
) -> subprocess.CompletedProcess[str]:
    """Run `primacy` to its end. With another `cache`, it stands for another controller."""
    done = subprocess.run(
        [PRIMACY, *words],
        env=environment(cluster) | ({"XDG_CACHE_HOME": str(cache)} if cache else {}),
        input=stdin,
        capture_output=True,
        text=True,
        timeout=timeout_s,
    )
    assert not check or done.returncode == 0, f"primacy {words}: {done.stdout}{done.stderr}"
    return done


@contextlib.contextmanager
def start(cluster: Cluster, *words: str) -> Iterator[subprocess.Popen[str]]:
    """Start `primacy` with pipes, and end it after the block."""
    pipe = subprocess.PIPE
    with subprocess.Popen(
        [PRIMACY, *words], env=environment(cluster), stdin=pipe, stdout=pipe, stderr=pipe, text=True
    ) as process:
        try:
            yield process
        finally:
            process.terminate()
