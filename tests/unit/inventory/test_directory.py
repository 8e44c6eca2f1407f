"""The settings for Kerberos and LDAP are rendered safely, or refused."""

from __future__ import annotations

import struct

import pytest

from primacy_base.inventory import Refused, directory, directory_files, hba

PRINCIPAL = "postgres/db.example.com@EXAMPLE.COM"
SYNC = {"url": "ldaps://ldap", "base_dn": "dc=x", "groups": [{"dn": "cn=g,dc=x"}]}


def adapted(line: str) -> list[str]:
    return [" ".join(each.split()) for each in directory.adapted_hba(line, PRINCIPAL).splitlines()]


def test_without_kerberos_and_bind_passwords_the_file_is_unchanged():
    text = "# hostssl a b c gss\nlocal all  postgres   peer map=primacy\nhostssl all all all gss  # why\n"

    assert directory.adapted_hba(text, "") == text


@pytest.mark.parametrize(
    ("given", "encrypted"),
    [
        ("all all all reject", "all all all reject"),
        ("all all all cert", "all all all reject"),
        ("all all all md5 clientcert=verify-ca", "all all all reject"),
        ('gss "a b" all gss', 'gss "a b" all gss krb_realm=EXAMPLE.COM include_realm=0'),
        ("all all all gss map=m", "all all all gss map=m"),
        (
            "all all all gss map=m include_realm=0",
            "all all all gss map=m include_realm=0 krb_realm=EXAMPLE.COM",
        ),
    ],
)
def test_gssapi_encryption_admits_no_client_that_tls_refuses(given, encrypted):
    assert adapted(f"hostssl {given}")[1:] == [f"hostgssenc {encrypted}"]


def test_the_clusters_own_roles_stay_with_tls():
    assert len(adapted("hostssl replication replicator 10.0.0.1/32 scram-sha-256")) == 1


@pytest.mark.parametrize("where", [{"type": "local"}, {"address": ["10.0.0.0/8", "poolers"]}])
@pytest.mark.parametrize(
    "options", [{"ldapbindpasswd": 'a "# secret', "ldapserver": "x"}, "ldapbindpasswd=secret"]
)
def test_a_bind_password_moves_to_the_file_that_its_line_includes(where, options):
    entries = [{"database": "all", "user": "all", "method": "ldap", "options": options} | where]

    ((file, text),) = directory.bind_files(entries).items()
    lines = adapted("\n".join(hba.lines(entries, None, ["10.0.0.3"])))

    assert "secret" in text
    assert {(line.split()[-1], "secret" in line) for line in lines} == {(f"@{file}", False)}


@pytest.mark.parametrize(
    "values",
    [
        {"postgresql_kerberos_principal": "db.example.com"},
        {"postgresql_ident_maps": [{"map": "primacy", "system_user": "kim", "role": "app"}]},
        {"postgresql_ident_maps": [{"map": "m", "system_user": "kim", "role": "postgres"}]},
        {"postgresql_ident_maps": [{"map": "m", "system_user": "kim\nprimacy kim", "role": "app"}]},
        {"postgresql_ldap_sync": SYNC | {"url": "https://ldap"}},
        {"postgresql_ldap_sync": SYNC | {"bind_dn": "cn=reader"}},
        {"postgresql_ldap_sync": SYNC | {"groups": [{"dn": "cn=g", "member_of": "postgres"}]}},
    ],
)
def test_directory_settings_that_cannot_work_are_refused(values):
    directory.check({"postgresql_kerberos_principal": PRINCIPAL, "postgresql_ldap_sync": SYNC})

    with pytest.raises(Refused):
        directory.check(values)


def keytab(host: bytes, encryption_type: int) -> bytes:
    names = b"".join(struct.pack(">H", len(part)) + part for part in (b"EXAMPLE.COM", b"postgres", host))
    entry = struct.pack(">H", 2) + names + struct.pack(">8xBHH", 1, encryption_type, 0)
    return b"\x05\x02" + struct.pack(">i", len(entry)) + entry


@pytest.mark.parametrize(
    ("content", "problems"),
    [
        (keytab(b"db.example.com", 18), 0),
        (keytab(b"db.example.com", 18)[:-1], 1),
        (keytab(b"db.example.com", 23), 1),  # RC4
        (keytab(b"other.example.com", 18), 1),
    ],
)
def test_a_keytab_needs_an_aes_key_of_the_principal(tmp_path, content, problems):
    (tmp_path / directory_files.KEYTAB).write_bytes(content)

    assert len(directory_files.problems(str(tmp_path), PRINCIPAL, "", "")) == problems
