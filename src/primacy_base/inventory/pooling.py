"""Computes a pooler's connection limits and pgpool's routing, and validates user-defined settings."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from . import Refused, conf, roles

Settings = Mapping[str, object] | None

# Patterns of the settings that the roles manage: failover, authentication and connection limits.
_OF_THE_ROLES = {
    "pgpool_settings": (
        "backend_.*|auto_failback|detach_false_primary|failover_.*|follow_primary_command|use_watchdog|wd_.*"
        "|enable_pool_hba|pool_passwd|allow_clear_text_frontend_auth|ssl|ssl_(key|cert|ca_cert)"
        "|listen_addresses|port|pcp_.*|unix_socket_.*|pid_file_name|logdir"
        "|num_init_children|max_pool|listen_backlog_multiplier|process_management_mode|connection_life_time"
        "|primary_routing_query_pattern_list"
    ),
    "pgbouncer_settings": (
        "auth_(type|file|user|query|dbname|hba_file|ident_file)|admin_users"
        "|(client|server)_tls_(sslmode|key_file|cert_file|ca_file)"
        "|listen_(addr|port)|unix_socket_dir|logfile|pidfile|user"
        "|max_client_conn|max_db_connections|default_pool_size|pool_mode"
    ),
}
# pgpool opens each session on every server, and leaves it idle on those that have no work.
IDLE_TIMEOUTS = ("idle_in_transaction_session_timeout", "idle_session_timeout")
_BY_USER = "user_redirect_preference_list"
_REDIRECTS = (_BY_USER, "database_redirect_preference_list", "app_name_redirect_preference_list")


def children(connections: int, poolers: int, addresses: int, max_pool: int = 1) -> int:
    """Return how many clients each pgpool serves concurrently; at least one.

    Each child keeps `max_pool` connections to every PostgreSQL address, and all addresses can point to one
    server: when a single node is left, or every standby lags too far to serve reads.
    """
    return max(1, int(connections) // (max(1, int(poolers)) * int(addresses) * int(max_pool)))


def backlog_multiplier(clients: int, served: int) -> int:
    """Return pgpool's listen_backlog_multiplier: its queue length as a multiple of the clients served."""
    return -(-int(clients) // int(served))


def pgpool_lines(settings: Settings) -> list[str]:
    """Render settings for pgpool.conf. Raises Refused for the role's own.

    The user redirects are left to `pgpool_user_redirects`.
    """
    rendered = dict(settings or {})
    rendered.pop(_BY_USER, None)
    return _lines("pgpool_settings", rendered, conf.quoted)


def pgpool_splits_by_default(installed_conf: str) -> bool:
    """Return whether a pgpool.conf splits every role's reads, as before `pgpool_split_roles` existed.

    Since then, the role's load_balance_mode is directly followed by the list of users. Later lines of either
    name come from pgpool_settings.
    """
    found = re.search(r"^load_balance_mode = (\w+)\n(.*)", installed_conf, re.MULTILINE)
    if found is None:
        return False

    mode, next_line = found.groups()
    return mode == "on" and not next_line.startswith(_BY_USER)


def pgpool_splits(split_roles: Sequence[str] | None, settings: Settings) -> bool:
    """Return whether the inventory asks for any reads on a standby. Raises Refused."""
    targets = (entry.partition(":")[2] for name in _REDIRECTS for entry in _redirects(settings, name))
    return bool([*map(_pattern, split_roles or ())]) or any(one not in ("primary", "0") for one in targets)


def pgpool_user_redirects(
    split_roles: Sequence[str] | None,
    settings: Settings,
    declared: Sequence[Mapping[str, Any]] | None,
    weights: Sequence[float],
) -> str:
    """Return user_redirect_preference_list, whose first match decides. `weights` begins with the writer's.

    A read that fails on a standby does not abort the transaction on the primary, and pgpool cannot know that
    a write will follow a read. So a session is atomic only if all its statements go to the primary.
    """
    names = list(split_roles or ())
    names += [login for role in roles.declared(declared) if role["name"] in names for login in role["logins"]]
    share = sum(map(float, weights[1:])) / (sum(map(float, weights)) or 1)
    split = [f"{_pattern(name)}:standby({share:.4f})" for name in names]
    return conf.quoted(",".join([*_redirects(settings, _BY_USER), *split, ".*:primary"]))


def _redirects(settings: Settings, name: str) -> list[str]:
    """Return the entries of a list in pgpool_settings. pgpool stops reading at one without a target."""
    return [entry for entry in conf.plain((settings or {}).get(name) or "", name).split(",") if ":" in entry]


def _pattern(role: object) -> str:
    """Return a role's name as a regular expression. pgpool.conf has no escapes."""
    if not isinstance(role, str) or not re.fullmatch(r"[^,:'^\\]+", role) or not role.isprintable():
        hint = "list each role's name separately. pgpool cannot match one that contains , : ' ^ or \\."
        raise Refused("SettingRefused", f"pgpool_split_roles has '{role}'.", hint)
    return ".*" if role == "all" else re.sub(r"[.[()*+?{|$]", r"[\g<0>]", role)


def pgpool_warnings(settings: Settings, server_settings: Settings, splits: bool) -> list[str]:
    """Return a warning for each setting that harms pgpool's clients. `splits`: reads go to a standby."""
    found = [
        f"IdleTimeoutEndsBusySessions: postgresql_settings has {name}: {value}. pgpool opens each session on"
        " the primary and a standby, and the idle one ends both. HINT: use client_idle_limit in"
        " pgpool_settings instead, or empty pgpool_split_roles, or use PgBouncer."
        for name, value in (server_settings or {}).items()
        if splits and str(name).lower() in IDLE_TIMEOUTS and re.search("[1-9]", str(value))
    ]
    if splits and str((server_settings or {}).get("default_transaction_isolation")).lower() == "serializable":
        found.append(
            "StandbyRefusesReads: postgresql_settings has default_transaction_isolation: serializable, which"
            " a standby refuses, and pgpool sends reads there. HINT: empty pgpool_split_roles, or use"
            " PgBouncer."
        )
    if str((settings or {}).get("connection_cache")).lower() in ("on", "true", "yes", "1"):
        found.append(
            "OldPasswordsStay: pgpool_settings turns connection_cache on, so pgpool accepts old passwords and"
            " disabled roles, and blocks DROP DATABASE. HINT: remove it, or run `failover-pool-watch"
            " --forget` on each pooler after such a change."
        )
    return found


def pgbouncer_lines(settings: Settings) -> list[str]:
    """Render settings for pgbouncer.ini, which has no quoting. Raises Refused like `pgpool_lines`."""
    return _lines("pgbouncer_settings", settings, _plain)


def _lines(variable: str, settings: Settings, write: Callable[[object, str], str]) -> list[str]:
    found = []
    for name, value in sorted((settings or {}).items()):
        if not re.fullmatch(r"[a-z_][a-z0-9_]*", str(name)):
            hint = "write it as the manual does, such as client_idle_timeout."
            raise Refused("SettingRefused", f"{variable} names '{name}', which is not a valid name.", hint)
        if re.fullmatch(_OF_THE_ROLES[variable], str(name)):
            hint = "leave it out; docs/how-to/pooling.md explains how it is set."
            raise Refused("SettingNotYours", f"{variable} names {name}, which the role sets.", hint)
        found.append(f"{name} = {write(value, f'{variable}.{name}')}")
    return found


def _plain(value: object, name: str) -> str:
    text = str(int(value)) if isinstance(value, bool) else conf.plain(value, name)
    if "\n" in text:
        raise Refused("SettingRefused", f"{name} has a line break.", "write it in one line.")
    return text
