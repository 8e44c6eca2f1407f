"""An MIT KDC and an OpenLDAP server on lab hosts."""

from __future__ import annotations

import base64
from dataclasses import dataclass
from pathlib import Path

from rehearsal.lab import Lab
from tests.support.certificates import Authority

REALM, NAME, BASE = "EXAMPLE.TEST", "db.example.test", "dc=example,dc=test"
READER, BIND_PASSWORD, USER_PASSWORD = f"cn=reader,{BASE}", "bind secret #1", "user-secret-2"
INSTALL = "apt-get update -qq; DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends "
KRB5_CONF = f"""
[libdefaults]
default_realm = {REALM}
dns_canonicalize_hostname = false
rdns = false
[realms]
{REALM} = {{
kdc = 127.0.0.1
}}
"""
SLAPD_CONF = f"""
include /etc/ldap/schema/core.schema
modulepath /usr/lib/ldap
moduleload back_mdb
TLSCertificateFile /srv/ldap/ldap.crt
TLSCertificateKeyFile /srv/ldap/ldap.key
database mdb
suffix {BASE}
directory /srv/ldap
rootdn {READER}
rootpw "{BIND_PASSWORD}"
access to * by users read by anonymous auth
"""


def write(lab: Lab, host: str, path: str, text: str) -> None:
    lab.execute(host, "sh", "-c", 'mkdir -p "${1%/*}"; printf %s "$0" >"$1"', text, path)


def start_kdc(lab: Lab, host: str, users: tuple[str, ...]) -> bytes:
    """Create the realm, and return the cluster's keytab."""
    lab.execute(host, "sh", "-c", INSTALL + "krb5-kdc krb5-admin-server krb5-user", timeout_s=300)
    write(lab, host, "/etc/krb5.conf", KRB5_CONF)
    lab.execute(host, "kdb5_util", "create", "-s", "-r", REALM, "-P", "master")
    for user in users:
        lab.execute(host, "kadmin.local", "addprinc", "-pw", USER_PASSWORD, user)
    lab.execute(host, "kadmin.local", "addprinc", "-randkey", f"postgres/{NAME}")
    lab.execute(host, "kadmin.local", "ktadd", "-k", "/root/keytab", f"postgres/{NAME}")
    lab.execute(host, "systemctl", "restart", "krb5-kdc")
    return base64.b64decode(lab.execute(host, "base64", "/root/keytab"))


def person(name: str) -> str:
    classes = "objectClass: person\nobjectClass: uidObject"
    return (
        f"dn: uid={name},{BASE}\n{classes}\nuid: {name}\ncn: {name}\nsn: x\nuserPassword: {USER_PASSWORD}\n\n"
    )


def group(name: str, *members: str) -> str:
    listed = "".join(f"member: {member},{BASE}\n" for member in members)
    return f"dn: cn={name},{BASE}\nobjectClass: groupOfNames\n{listed}\n"


@dataclass(frozen=True)
class Slapd:
    lab: Lab
    host: str

    @property
    def address(self) -> str:
        return next(host["private_ip"] for host in self.lab.hosts() if host["name"] == self.host)

    def start(self, place: Path, entries: str) -> Path:
        """Serve `entries` by LDAPS, and return the CA's certificate."""
        authority = Authority(place)
        self.lab.execute(self.host, "sh", "-c", INSTALL + "slapd ldap-utils", timeout_s=300)
        for file in authority.certificate("ldap", self.address):
            write(self.lab, self.host, f"/srv/ldap/{file.name}", file.read_text())
        write(self.lab, self.host, "/srv/ldap/conf", SLAPD_CONF)
        slapd = ("/usr/sbin/slapd", "-f", "/srv/ldap/conf", "-h", "ldaps:/// ldap://127.0.0.1:1389")
        self.lab.execute(self.host, "systemd-run", "--unit=directory", "-pType=forking", *slapd)
        self.change(f"dn: {BASE}\nobjectClass: dcObject\nobjectClass: organization\no: x\n\n{entries}")
        return authority.ca

    def change(self, ldif: str) -> None:
        write(self.lab, self.host, "/srv/ldap/ldif", ldif)
        bind = ("-xH", "ldap://127.0.0.1:1389", "-D", READER, "-w", BIND_PASSWORD)
        self.lab.execute(self.host, "ldapmodify", "-a", *bind, "-f", "/srv/ldap/ldif")

    def signal(self, name: str) -> None:
        self.lab.execute(self.host, "systemctl", "kill", "-s", name, "directory")
