"""The settings that isolate a private PostgreSQL server: one for a trial, a restore or an upgrade.

Such a server reads files that were written for another server, often on another host. Pass these settings on
its command line, where they also override postgresql.auto.conf. Its caller adds the socket's directory.
"""

from __future__ import annotations

# It has no clients, standbys, archive or publishers, and touches no file of the real server.
_ALONE = {
    "listen_addresses": "",
    "external_pid_file": "",  # no value unsets it; the server logs that it cannot write this one, and runs
    "synchronous_standby_names": "",
    "archive_mode": "off",
    "archive_cleanup_command": "",
    "recovery_end_command": "",
    "max_logical_replication_workers": "0",
}
_ALONE_SINCE_17 = {"synchronized_standby_slots": ""}
# The caller can read why it failed.
_LOG = {
    "logging_collector": "off",
    "log_destination": "stderr",
    "log_error_verbosity": "default",
    "log_min_messages": "warning",
    "lc_messages": "C",
}
_MEMORY = {"shared_buffers": "32MB", "wal_buffers": "-1", "huge_pages": "off"}
_MEMORY_SINCE_14 = {"min_dynamic_shared_memory": "0"}


def settings(version: int) -> dict[str, str]:
    """Return the settings for a server of this major version, which refuses names that it does not know."""
    newer = _ALONE_SINCE_17 if version >= 17 else {}
    return _ALONE | newer | _LOG | little_memory(version)


def little_memory(version: int) -> dict[str, str]:
    """Return only the settings with which it starts on any host, even beside the real server."""
    newer = _MEMORY_SINCE_14 if version >= 14 else {}
    return _MEMORY | newer
