"""The queries that end the primary's WAL segment, and show when the archiver has reached it."""

from __future__ import annotations

STALLED_S = 90.0  # PostgreSQL's archiver pauses for a minute after failures
POLL_S = 0.5
# The end of the segment's WAL, a space, and the segment's name.
SWITCH = "SELECT lsn || ' ' || pg_walfile_name(lsn) FROM pg_switch_wal() AS lsn"
# How many files up to the given segment are not archived yet.
WAITING = "SELECT count(*) FROM pg_ls_archive_statusdir() WHERE name ~ '[.]ready$' AND left(name, 24) <= '{}'"
