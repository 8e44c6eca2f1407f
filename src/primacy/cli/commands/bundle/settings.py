"""PostgreSQL's settings and pg_hba.conf, with only the values that are known to hold no secret."""

from __future__ import annotations

import re
from collections.abc import Collection

from primacy_base.common import postgres_conf
from primacy_base.common.redaction.messages import REMOVED
from primacy_base.common.redaction.secrets import SHORTEST, WORD_BELOW, named_in

_ASSIGNED = re.compile(r"""^( *[\w.]+(?: =|:) )['"]?(.*?)['"]?$""", re.MULTILINE)
_NUMBER = re.compile(r"-?[\d.]+(e[+-]\d+)? ?([kMGT]?B|[um]?s|min|h|d)?|on|off|true|false", re.IGNORECASE)
_TEXTS = re.compile(
    r"recovery_init_sync_method|transaction_isolation"
    r"|archive_mode|cluster_name|datestyle|default_\w+|dynamic_shared_memory_type|huge_pages|include\w*"
    r"|(config|hba|ident|ssl_(ca|cert|key))_file|data_directory|lc_\w+|listen_addresses|\w*timezone"
    r"|log_(destination|error_verbosity|line_prefix|min_\w+|statement)|password_encryption|primary_slot_name"
    r"|recovery_target_(action|lsn|time|timeline)|\w+_preload_libraries|ssl_m\w+_protocol_version|\w+_encoding"
    r"|synchron\w+|unix_socket_\w+|wal_(compression|level|sync_method)|pg_stat_statements\.\w+|auto_explain\.\w+"
)
_CONNINFO = re.compile(r"(\w+)\s*=\s*('(?:[^'\\]|\\.)*'|\S*)")
_CONNINFO_KEYS = ("host", "hostaddr", "port", "user", "dbname", "application_name", "sslmode")
# The method ends what is shown: its options hold ldapbindpasswd and radiussecrets.
_RULE = re.compile(
    r"\s*(?:local(?:\s+[^\s=#]+){2}|host\w*(?:\s+[^\s=#]+){3,4}?)\s+"
    r"(?:trust|reject|scram-sha-256|md5|password|gss|sspi|ident|peer|ldap|radius|cert|pam|bsd|oauth)(?=\s|$)"
)


def is_distinctive(value: str) -> bool:
    """True if a value can be removed wherever it occurs. A number such as 100 is in every log."""
    return len(value) >= (WORD_BELOW if _NUMBER.fullmatch(value) else SHORTEST)


def without_values(text: str, hidden: Collection[str]) -> str:
    """Return lines of `name = value` or `name: value`, without the values that are in `hidden`."""
    return _ASSIGNED.sub(lambda found: f"{found[1]}'{REMOVED}'" if found[2] in hidden else found[0], text)


def allowed_settings(text: str) -> tuple[str, set[str]]:
    """Return a configuration file without comments and doubtful values, and the secrets found in it."""
    lines, secrets = [], set()
    for name, value, _ in postgres_conf.assignments(text):
        secrets |= named_in(value)
        if "." in name and re.search("pass|secret|token|key", name, re.IGNORECASE):
            secrets |= set() if _NUMBER.fullmatch(value) else {value}
        lines.append(f"{name} = '{_shown(name.lower(), value)}'\n")
    return "".join(lines), secrets


def _shown(name: str, value: str) -> str:
    if not value or _TEXTS.fullmatch(name) or ("." not in name and _NUMBER.fullmatch(value)):
        return postgres_conf.escaped(value)
    if name == "primary_conninfo" and "://" not in value:
        pairs = _CONNINFO.findall(value)
        kept = [f"{key}={text.strip(chr(39))}" for key, text in pairs if key in _CONNINFO_KEYS]
        return " ".join([*kept, REMOVED])
    return REMOVED


def allowed_rules(text: str) -> tuple[str, set[str]]:
    """Return pg_hba.conf without comments and options, and the secrets found in it."""
    lines, secrets = [], set()
    for line in text.splitlines():
        secrets |= named_in(line)
        if found := _RULE.match(line):
            lines.append(found[0] + (f" {REMOVED}\n" if "=" in line else "\n"))
        elif line.strip() and not line.lstrip().startswith("#"):
            lines.append(f"{REMOVED}\n")
    return "".join(lines), secrets
