"""Finds log files that would grow for ever: Debian's cloud image has no logrotate."""

from __future__ import annotations

from rehearsal.lab import Lab

# The journal has a limit. The others are Debian's own, and grow only with installations and logins.
HARMLESS = ("journal/", "apt/", "dpkg.log", "alternatives.log", "lastlog", "wtmp", "btmp")
WRITTEN_OR_OPEN = (
    "find /var/log -type f -size +0; find /proc/[0-9]*/fd -lname '/var/log/*' -printf '%l\\n'; :"
)


def unbounded_logs(lab: Lab) -> set[tuple[str, str]]:
    """Return the other files under /var/log that are open or have content, with their hosts."""
    found = {
        (host, path.removeprefix("/var/log/"))
        for host in lab.running("")
        for path in lab.execute(host, "sh", "-c", WRITTEN_OR_OPEN).splitlines()
    }
    assert any(path.startswith("journal/") for _, path in found), "the search finds nothing"
    return {(host, path) for host, path in found if not path.startswith(HARMLESS)}
