"""Decides which settings of an adopted server, or of a migration's source, the cluster takes over.

They are kept in adopted.conf, in the secrets directory. Whatever the inventory sets wins over them.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping

from . import postgres_conf, quoting

# The detection of dead clients and links depends on these, as do the logins and the secrecy of passwords.
# 0.4.0 adopted some of them.
_OURS = re.compile(
    r"tcp_(keepalives_.*|user_timeout)|wal_(receiver_.*|retrieve_retry_interval)|krb_.*|password_encryption"
    r"|pg_stat_statements\.track_utility"
)
# They name the old server's files and peers, or say where its log goes and how the monitor would read it.
_OF_THE_OLD_SERVER = re.compile(
    r"(archive|recovery|restore|primary|syslog|unix_socket)_.*|ssl.*|synchronous_standby_names|cluster_name"
    r"|log_(destination|directory|filename|file_mode|rotation_.*|truncate_on_rotation|line_prefix|hostname)"
    r"|log_timezone|logging_collector|event_source|lc_messages|external_pid_file|stats_temp_directory"
    r"|data_sync_retry|dynamic_shared_memory_type"
)
_JOBS = "cron.use_background_workers"
_JOBS_AT_ONCE = "cron.max_running_jobs"
_DEFAULT_WORKERS = 8
# A server's configuration, by the names in pg_settings. It also has those that the session or its database
# overrides, and those of applications and of libraries that the session has not loaded.
CONFIGURED = """
SELECT coalesce(json_object_agg(coalesce(name, key), CASE WHEN is_shown THEN setting ELSE filed END), '{}')
  FROM (SELECT name, CASE WHEN starts_with(name, 'tcp_') THEN reset_val ELSE setting END AS setting,
               source IN ('configuration file', 'command line') AS is_shown
          FROM pg_settings) s
  FULL JOIN (SELECT lower(name), setting FROM pg_file_settings WHERE applied) f (key, filed)
    ON key = lower(name)
 WHERE is_shown OR filed IS NOT NULL AND (name IS NOT NULL OR strpos(key, '.') > 0)
"""


def is_carried(name: str, value: str) -> bool:
    if name == "synchronous_commit":  # any other value than the default would lose commits in a failover
        return value == "remote_apply"
    return not (_OURS.fullmatch(name) or _OF_THE_OLD_SERVER.fullmatch(name))


def in_effect(adopted: Mapping[str, str], declared: Collection[str] = ()) -> dict[str, str]:
    """Return the adopted settings without the `declared` ones, and with what pg_cron needs on a node."""
    found = {name.lower(): value for name, value in adopted.items()}
    libraries = quoting.list_elements(found.get("shared_preload_libraries", ""))
    if any(re.fullmatch(r"(.*/)?pg_cron(\.so)?", library) for library in libraries):
        found[_JOBS] = "on"  # otherwise a job logs in on loopback, for which a node has no rule
        most = int(found.get("max_worker_processes", _DEFAULT_WORKERS)) - 1
        if found.get(_JOBS_AT_ONCE, "").isdecimal():  # pg_cron rejects more, and then runs only 5
            found[_JOBS_AT_ONCE] = str(min(int(found[_JOBS_AT_ONCE]), most))
    return {
        name: value for name, value in found.items() if name not in declared and not _OURS.fullmatch(name)
    }


def lines(text: str, declared: Collection[str] = ()) -> str:
    """Return adopted.conf as it goes into postgresql.conf."""
    kept = in_effect(postgres_conf.settings(text), declared)
    return "".join(postgres_conf.line(name, value) for name, value in kept.items())
