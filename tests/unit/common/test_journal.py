"""The follower resumes without a gap, also where `journalctl --after-cursor` would skip an entry."""

import os
import sys

import pytest

from primacy_base.common.journal import Follower

# As in systemd's issues 30288 and 38912: --after-cursor skips the first entry found, whichever it is.
JOURNALCTL = """
import json, sys
options = dict(word.partition("=")[::2] for word in sys.argv[1:])
cursor = int(options.get("--cursor") or options["--after-cursor"])
for n in [n for n in (5, 6, 7) if n >= cursor]["--after-cursor" in options :]:
    fields = {"__CURSOR": str(n), "__REALTIME_TIMESTAMP": "1", "_SYSTEMD_UNIT": "a.service"}
    print(json.dumps(fields | {"MESSAGE": str(n)}))
"""


@pytest.mark.parametrize(("cursor", "expected"), [("5", ["6", "7"]), ("2", ["5", "6", "7"])])
def test_every_entry_after_the_cursor_is_passed_on(tmp_path, monkeypatch, cursor, expected):
    (tmp_path / "journalctl").write_text(f"#!{sys.executable}{JOURNALCTL}")
    (tmp_path / "journalctl").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    (tmp_path / "cursor").write_text(cursor)
    follower, entries = Follower(tmp_path / "cursor"), []
    follower.add("a", entries.append)

    with pytest.raises(OSError, match="exited with 0"):
        follower.follow()

    assert [entry.message for entry in entries] == expected


# As when a file is vacuumed under it (systemd's pull request 43649): it fails after an entry.
FAILING = """
import json, sys
options = dict(word.partition("=")[::2] for word in sys.argv[1:])
start = options.get("--cursor") or options["--since"].strip("@")
for n in [n for n in (5, 6, 7) if start == "-1h" or n >= float(start)][:2]:
    fields = {"__CURSOR": str(n), "__REALTIME_TIMESTAMP": str(n * 10**6), "_SYSTEMD_UNIT": "a.service"}
    print(json.dumps(fields | {"MESSAGE": str(n)}))
sys.exit(1)
"""


@pytest.mark.parametrize("saved", [b"", bytes(120), b"\xff"], ids=["empty", "zeroed", "binary"])
def test_a_damaged_cursor_and_a_failing_journalctl_lose_and_repeat_nothing(tmp_path, monkeypatch, saved):
    (tmp_path / "journalctl").write_text(f"#!{sys.executable}{FAILING}")
    (tmp_path / "journalctl").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    (tmp_path / "cursor").write_bytes(saved)
    follower, entries = Follower(tmp_path / "cursor"), []
    follower.add("a", entries.append)

    for _ in range(3):
        with pytest.raises(OSError, match="exited with 1"):
            follower.follow()

    assert [entry.message for entry in entries] == ["5", "6", "7"]
