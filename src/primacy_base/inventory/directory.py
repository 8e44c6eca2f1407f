"""Validates the settings for Kerberos, user name maps and LDAP, and renders them."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Mapping, Sequence
from typing import Any

from ..common import quoting
from . import Refused, hba, roles
from .names import OWN, name

Values = Mapping[str, Any]

_LABEL = r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?"
_PRINCIPAL = re.compile(rf"postgres/({_LABEL}\.)+(?=[a-z]){_LABEL}@[\w.-]+", re.ASCII)
_URL = re.compile(r"ldaps?://([\w.-]+|\[[0-9a-fA-F:]+\])(:\d{1,5})?/?", re.ASCII)
_TOKEN = re.compile(r'(?:"[^"]*"|[^\s"#])+|#.*')
_PASSWORD = "ldapbindpasswd"  # noqa: S105  # the option's name
_SYNC_KEYS = (
    *("url", "base_dn", "groups", "bind_dn", "bind_password_file"),
    *("user_filter", "name_attribute", "interval_s"),
)
# By postgresql_active_directory: the filter for users, and the attribute with their name.
_SCHEMAS = {
    False: ("(objectClass=person)", "uid"),
    True: ("(&(objectCategory=person)(objectClass=user))", "sAMAccountName"),
}


def check(values: Values) -> None:
    """Raise Refused for the first invalid setting."""
    principal, entries = values.get("postgresql_kerberos_principal"), values.get("postgresql_hba_entries")
    if principal and not _PRINCIPAL.fullmatch(str(principal)):
        hint = "write postgres/db.example.com@EXAMPLE.COM, with the host name in lower case"
        raise _refused(f"postgresql_kerberos_principal is '{principal}'", hint)
    if principal and "krb_server_keyfile" in map(str.lower, values.get("postgresql_settings") or ()):
        what = "postgresql_settings has krb_server_keyfile, which postgresql_kerberos_principal sets"
        raise _refused(what, "remove it, and put the keytab in the secrets directory as postgres.keytab")
    ident_lines(values.get("postgresql_ident_maps"), entries)
    bind_files(entries)
    if values.get("postgresql_ldap_sync"):
        sync_settings(values["postgresql_ldap_sync"], values.get("postgresql_roles"))


def is_reserved(role: str) -> bool:
    return role in (*OWN, "public", "none") or role.startswith("primacy_")


def ident_lines(maps: Sequence[Values] | None, entries: Sequence[Values] | None = None) -> list[str]:
    """Return the lines of pg_ident.conf for `maps`, which `entries` of pg_hba.conf use. Raises Refused."""
    lines = []
    local = " ".join(rule.options for rule in hba.rules(entries) if rule.kind == "local")
    for each in maps or ():
        keys = ("map", "system_user", "role")
        _check_keys("an entry of postgresql_ident_maps", each, keys, keys)
        title, user, role = (_text(f"postgresql_ident_maps: {key}", each[key]) for key in keys)
        what = f"the map '{title}' of postgresql_ident_maps"
        if title.startswith("primacy") or not re.fullmatch(r"\w+", title, re.ASCII):
            raise _refused(f"{what} cannot have this name", "use letters, digits and _; primacy… is reserved")
        if is_reserved(role) or role.startswith(("pg_", "/", "+")) or role == "all":
            raise _refused(f"{what} yields the role '{role}'", "name one role of your own, or \\1")
        # Over TCP, pg_hba.conf rejects the reserved roles before it reaches any entry.
        if "\\1" in role and re.search(rf'\bmap="?{title}\b', local):
            raise _refused(f"{what} could yield a reserved role in a local entry", "name each role")
        if "\\1" in role and not (user.startswith("/") and "(" in user):
            raise _refused(f"{what} has \\1, but '{user}' captures nothing", "write /^(.*)@EXAMPLE\\.COM$")
        lines.append("  ".join((title, quoting.identifier(user), quoting.identifier(role))))
    return lines


def bind_files(entries: Sequence[Values] | None) -> dict[str, str]:
    """Return, by name, the files from which pg_hba.conf includes its LDAP bind passwords. Raises Refused."""
    files: dict[str, str] = {}
    for rule in hba.rules(entries, ["192.0.2.1"]):  # any address stands for the poolers
        for file, text in _without_password(_fields(rule.options))[1].items():
            if files.setdefault(file, text) != text:
                what = f"entries of postgresql_hba_entries have the same options but another {_PASSWORD}"
                raise _refused(what, "use one password for one ldapbinddn")
    return files


def adapted_hba(pg_hba: str, principal: str | None) -> str:
    """Return the text of pg_hba.conf without bind passwords and, with a principal, prepared for Kerberos.

    PostgreSQL logs the whole line when a login fails, so passwords are included from `bind_files`.
    A client with a ticket tries GSSAPI encryption first, and must meet the same rules in the same order:
    each `hostssl` line for clients gets a `hostgssenc` line.
    """
    realm, lines = (principal or "").partition("@")[2], []
    for line in pg_hba.split("\n"):
        fields = _fields(line)
        first = 3 if fields[:1] == ["local"] else 4
        at = next((at for at in range(first, len(fields)) if fields[at] in hba.METHODS), 0)
        if not at:
            lines.append(line)
            continue
        who, method, given = fields[1:at], fields[at], fields[at + 1 :]
        options = _without_password(given)[0] + (
            _for_realm(given, realm) if realm and method == "gss" else []
        )
        lines.append(line if options == given else "  ".join([fields[0], *who, method, *options]))
        if realm and fields[0] == "hostssl" and not all(map(is_reserved, fields[2].split(","))):
            needs_tls = method == "cert" or "clientcert" in _names(options)
            lines.append("  ".join(["hostgssenc", *who, *(["reject"] if needs_tls else [method, *options])]))
    return "\n".join(lines)


def _fields(line: str) -> list[str]:
    return [word for word in _TOKEN.findall(line) if not word.startswith("#")]


def _names(options: Sequence[str]) -> set[str]:
    return set(re.findall(r"(\w+)=", " ".join(options)))


def _without_password(options: Sequence[str]) -> tuple[list[str], dict[str, str]]:
    """Return the options with `@FILE` for the password, and that file. Its name reveals nothing."""
    secret = [option for option in options if _PASSWORD in _names([option])]
    others = [option for option in options if option not in secret]
    file = f"{_PASSWORD}-{hashlib.sha256(' '.join(others).encode()).hexdigest()[:8]}"
    return ([*others, f"@{file}"], {file: "  ".join(secret) + "\n"}) if secret else (others, {})


def _for_realm(options: Sequence[str], realm: str) -> list[str]:
    """Return the options that a `gss` line lacks. A name loses its realm only if the realm is checked."""
    names = _names(options)
    if "map" in names and "include_realm" not in names:
        return []
    defaults = {"krb_realm": realm, "include_realm": 0}
    return [f"{option}={value}" for option, value in defaults.items() if option not in names]


def sync_settings(sync: Values, declared: Sequence[Values] | None, is_ad: bool = False) -> dict[str, Any]:
    """Return the settings of `hosts/ldap_sync.py` for postgresql_ldap_sync. Raises Refused."""
    _check_keys("postgresql_ldap_sync", sync, _SYNC_KEYS, _SYNC_KEYS[:3])

    def text(key: str, default: str = "") -> str:
        return _text(f"postgresql_ldap_sync: {key}", sync[key]) if key in sync else default

    def refused(key: str, hint: str) -> Refused:
        return _refused(f"postgresql_ldap_sync has {key}: '{sync.get(key, '')}'", hint)

    urls = [str(url) for url in _listed(sync["url"])]
    if not all(map(_URL.fullmatch, urls)):
        raise refused("url", "write ldaps://HOST, ldap://HOST for StartTLS, or a list of them")
    if bool(text("bind_dn")) != bool(text("bind_password_file")):
        raise refused("bind_dn", "set both bind_dn and bind_password_file, or neither")
    user_filter = text("user_filter", _SCHEMAS[is_ad][0])
    if not re.fullmatch(r"\(.*\)", user_filter) or user_filter.count("(") != user_filter.count(")"):
        raise refused("user_filter", "write an LDAP filter in parentheses, like (objectClass=person)")
    if not re.fullmatch(r"[1-9]\d+", str(interval_s := sync.get("interval_s", 300))):
        raise refused("interval_s", "write a number of seconds, at least 10")
    groups = {}
    for group in _listed(sync["groups"]):
        _check_keys("a group of postgresql_ldap_sync", group, ("dn", "member_of"), ("dn",))
        dn = _text("postgresql_ldap_sync: dn", group["dn"])
        granted = [name(role, "role", "DirectoryRefused") for role in _listed(group.get("member_of") or [])]
        if "=" not in dn or dn in groups:
            raise _refused(f"postgresql_ldap_sync has the group '{dn}'", "list each group once, by its DN")
        for role in filter(is_reserved, granted):
            raise _refused(f"the group '{dn}' is a member of '{role}'", "name a role of your own")
        groups[dn] = granted
    return {
        **{key: text(key) for key in ("base_dn", "bind_dn", "bind_password_file")},
        "urls": urls,
        "active_directory": is_ad,
        "user_filter": user_filter,
        "name_attribute": text("name_attribute", _SCHEMAS[is_ad][1]),
        "interval_s": int(interval_s),
        "groups": groups,
        "declared": sorted(
            {*OWN, *(role["name"] for role in roles.declared(declared))}.union(*groups.values())
        ),
    }


def _listed(value: object) -> list[Any]:
    return list(value) if isinstance(value, list | tuple) else [value]


def _text(what: str, value: object) -> str:
    if not isinstance(value, str) or not value.strip() or re.search(r"[\x00-\x1f\x7f]", value):
        raise _refused(f"{what} is {value!r}", "write one line of text, in single quotes")
    return value


def _check_keys(what: str, given: object, allowed: Sequence[str], required: Sequence[str]) -> None:
    if not isinstance(given, Mapping):
        raise _refused(f"{what} is '{given}'", f"write it with {', '.join(required)}")
    for key in given:
        if key not in allowed:
            raise _refused(f"{what} has the unknown key '{key}'", f"write one of {', '.join(allowed)}")
    for key in required:
        if not given.get(key):
            raise _refused(f"{what} has no {key}", f"write it with {', '.join(required)}")


def _refused(what: str, hint: str) -> Refused:
    return Refused("DirectoryRefused", f"{what}.", f"{hint}.")
