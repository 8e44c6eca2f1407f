"""primacy-ldap-sync and PostgreSQL's LDAP logins, with a real OpenLDAP server on loopback."""

from __future__ import annotations

import json
import shutil
import socket
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import psycopg
import pytest

from primacy_base.inventory import directory, hba
from rehearsal.waiting import wait_for
from tests.contract.databases.test_settings_rendered import as_postgres, free_port
from tests.contract.postgres_nodes import USER, newest_bin_dir
from tests.lab.logins.directory_servers import BASE, BIND_PASSWORD, USER_PASSWORD, group, person
from tests.support.certificates import Authority
from tests.unit.roles.programs import ROLES, copy_program

HAS_TOOLS = Path("/usr/sbin/slapd").exists() and Path("/usr/lib/python3/dist-packages/ldap").exists()
pytestmark = [
    pytest.mark.lab,
    pytest.mark.slow,
    pytest.mark.usefixtures("built_with_ldap"),
    pytest.mark.skipif(not HAS_TOOLS, reason="needs slapd and python3-ldap"),
]

LIBRARIES = str(Path(psycopg.__file__).parents[1])
READER = f"uid=reader,{BASE}"
SLAPD_CONF = """
include /etc/ldap/schema/core.schema
attributeoptions range=
modulepath /usr/lib/ldap
moduleload back_mdb
TLSCertificateFile {place}/ldap.crt
TLSCertificateKeyFile {place}/ldap.key
sizelimit size.soft=500 size.hard=500 size.prtotal=unlimited
database mdb
dbnosync
suffix {base}
directory {data}
{more}
access to * by users read by anonymous auth
"""
TOP = f"dn: {BASE}\nobjectClass: dcObject\nobjectClass: organization\no: x\ndc: example\n\n"
PEOPLE = person("reader").replace(USER_PASSWORD, BIND_PASSWORD) + person("kim") + person("lee")
BOTH, ONLY_KIM = group("staff", "uid=kim", "uid=lee"), group("staff", "uid=kim")
MEMBER = {"analysts", "primacy_directory"}
ROLES_NOW = """
SELECT rolname, rolcanlogin, array(SELECT pg_get_userbyid(roleid) FROM pg_auth_members WHERE member = r.oid)
FROM pg_roles r WHERE oid >= 16384 AND rolname NOT IN ('analysts', 'primacy_directory')
"""


class World:
    def __init__(self, place: Path) -> None:
        self.place, self.port, self.ldap_port = place, free_port(), free_port()
        self.url = f"ldaps://127.0.0.1:{self.ldap_port}"

    def control(self, *words: object) -> None:
        control = (newest_bin_dir() / "pg_ctl", "-D", self.place / "data", "-sw", "-l", self.place / "log")
        options = f"-p {self.port} -h 127.0.0.1 -k {self.place} -F"
        as_postgres("env", f"HOME={self.place}", *control, "-o", options, *words)

    def connect(self) -> psycopg.Connection:
        return psycopg.connect(host=str(self.place), port=self.port, user=USER, autocommit=True)

    def roles(self) -> dict[str, tuple[bool, set[str]]]:
        with self.connect() as session:
            return {name: (login, set(groups)) for name, login, groups in session.execute(ROLES_NOW)}

    @contextmanager
    def serving(self, entries: str, more: str = "") -> Iterator[None]:
        def listens() -> bool:
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", self.ldap_port)) == 0

        conf, data = self.place / "slapd.conf", tempfile.mkdtemp(dir=self.place)
        conf.write_text(SLAPD_CONF.format(place=self.place, base=BASE, data=data, more=more))
        load = ("/usr/sbin/slapadd", "-qs", "-f", conf)
        subprocess.run(load, input=TOP + PEOPLE + entries, text=True, check=True)
        with subprocess.Popen(("/usr/sbin/slapd", "-d0", "-f", conf, "-h", self.url)) as slapd:
            try:
                wait_for("slapd", listens, 30, every_s=0.05)
                yield
            finally:
                slapd.kill()

    def sync(self, entries: str, more: str = "", **changes: object) -> str:
        """Run the program once, and return its problems."""
        given = {"url": self.url, "base_dn": BASE, "bind_dn": READER, "bind_password_file": "password"}
        groups = [{"dn": f"cn=staff,{BASE}", "member_of": ["analysts"]}]
        files = {f"{key}_file": str(self.place / key) for key in ("password", "problem")}
        paths = {"socket": str(self.place), "port": self.port, "ca_file": str(self.place / "ca.crt"), **files}
        program = copy_program("ldap_sync", self.place / "sync.py")
        settings = directory.sync_settings(given | {"groups": groups}, [{"name": "app"}]) | paths | changes
        (self.place / "json").write_text(json.dumps(settings))
        with self.serving(entries, more):
            done = subprocess.run(  # Debian's Python has python3-ldap, and ours has psycopg
                ("/usr/bin/python3", program, self.place / "json"),
                env={"PYTHONPATH": LIBRARIES, "LDAPNOINIT": "1"},
                capture_output=True,
                text=True,
            )
        assert (self.place / "problem").exists() == bool(done.returncode), done.stderr
        assert "Traceback" not in done.stderr
        return done.stderr


@pytest.fixture(scope="module")
def server() -> Iterator[World]:
    with tempfile.TemporaryDirectory(prefix="pg-ldap-") as name:
        world, place = World(Path(name)), Path(name)
        shutil.chown(place, USER, USER)
        Authority(place).certificate("ldap", "127.0.0.1")
        (place / "password").write_text(BIND_PASSWORD + "\n")
        (place / "ldaprc").write_text(f"TLS_CACERT {place}/ca.crt\n")
        as_postgres(newest_bin_dir() / "initdb", "-N", "-E", "UTF8", "-D", place / "data", "--auth=reject")
        options = {
            "ldapurl": f"{world.url}/{BASE}?uid?sub",
            "ldapbinddn": READER,
            "ldapbindpasswd": BIND_PASSWORD,
        }
        entry = {"type": "host", "database": "all", "user": "+primacy_directory", "address": "all"}
        entries = [entry | {"method": "ldap", "options": options}]
        text = "\n".join(["local all all trust", *hba.lines(entries), ""])
        for file, content in {
            "pg_hba.conf": directory.adapted_hba(text, ""),
            **directory.bind_files(entries),
        }.items():
            (place / "data" / file).write_text(content)
        world.control("start")
        try:
            with world.connect() as session:
                session.execute("CREATE ROLE analysts")
            yield world
        finally:
            world.control("-mi", "stop")


@pytest.fixture
def world(server: World) -> World:
    """Has the roles kim and lee."""
    with server.connect() as session:
        for role in server.roles():
            session.execute(psycopg.sql.SQL("DROP ROLE {}").format(psycopg.sql.Identifier(role)))
    assert server.sync(BOTH) == ""
    return server


def test_a_user_who_leaves_the_group_is_disabled_but_kept_and_can_return(world):
    assert world.sync(ONLY_KIM) == ""
    assert world.roles() == {"kim": (True, MEMBER), "lee": (False, set())}

    assert world.sync(BOTH) == ""
    assert world.roles()["lee"] == (True, MEMBER)


def test_pages_cycles_and_deleted_members_are_followed(world):
    names = [f"u{number}" for number in range(600)]
    staff = group("staff", "cn=team", "uid=gone", "UID=Kim")
    team = group("team", "cn=staff", *(f"uid={name}" for name in names))

    assert world.sync("".join(map(person, names)) + staff + team) == ""

    assert {name for name, (login, _) in world.roles().items() if login} == {"kim", *names}


# slapd cannot store a last range, so this answers as Active Directory is documented to.
READ_RANGES = """
from primacy_base.hosts.ldap_sync import Directory
class Ranged(Directory):
    def __init__(self): self._settings = {"groups": {}}
    def _read(self, dn, attributes):
        return dn, {
            "objectClass": {"objectclass": [b"group"], "member": [], "member;range=0-1": [b"a", b"b"]},
            "member;range=2-*": {"member;range=2-3": [b"c", b"d"]},
            "member;range=4-*": {"member;range=4-*": [b"e"]},
        }[attributes[0]]
print(*Ranged()._entry("cn=large")[1])
"""


def test_a_large_group_is_read_range_by_range():
    path = {"PYTHONPATH": f"{LIBRARIES}:{ROLES.parent / 'src'}"}

    assert subprocess.check_output(("/usr/bin/python3", "-c", READ_RANGES), env=path) == b"a b c d e\n"


REFERRAL = (
    f"dn: ou=far,{BASE}\nobjectClass: referral\nobjectClass: extensibleObject\nref: ldap://127.0.0.1:1/\n\n"
)
NESTED = group("staff", "uid=kim", "cn=team") + group("team", "uid=lee")


@pytest.mark.parametrize(
    ("entries", "more", "changes", "cause"),
    [
        (ONLY_KIM, "sizelimit size.hard=2 size.soft=2 size.prtotal=2", {}, "Size limit"),
        ("", "", {}, "does not exist"),
        (ONLY_KIM.replace("member:", "member;range=0-0:"), "", {}, "without a last range"),
        (REFERRAL + group("staff", "uid=kim", "uid=x,ou=far"), "", {}, "another server"),
        (NESTED, f"access to dn=cn=team,{BASE} attrs=member by * none", {}, "not readable"),
        (group("staff", "uid=gone"), "", {}, "no enabled user"),
        (ONLY_KIM, "", {"bind_dn": f"uid=kim,{BASE}"}, "Invalid credentials"),
        (ONLY_KIM, "", {"ca_file": "/etc/ssl/certs/ca-certificates.crt"}, "Can't contact"),
        (ONLY_KIM, "", {"active_directory": True}, "userAccountControl"),
        (ONLY_KIM, "", {"groups": {f"cn=staff,{BASE}": ["missing"]}}, "missing"),
    ],
    ids=lambda value: value if isinstance(value, str) and len(value) < 25 else "",
)
def test_a_failed_or_partial_run_changes_nothing(world, entries, more, changes, cause):
    assert cause in world.sync(entries, more, **changes)

    assert world.roles() == {"kim": (True, MEMBER), "lee": (True, MEMBER)}


def test_names_stay_text_and_no_role_is_taken_over(world):
    with world.connect() as session:
        session.execute("CREATE ROLE dba")
    odd, refused = "o'x\" superuser %s {} é", ["dba", "app", "postgres", "pg_x", "analysts", "n" * 64]
    people = "".join(
        person(f"u{at}").replace(f"cn: u{at}", f"cn: {name}") for at, name in enumerate([odd, *refused])
    )

    problems = world.sync(people + group("staff", *(f"uid=u{at}" for at in range(7))), name_attribute="cn")

    assert problems.count("was left out") == len(refused)
    assert world.roles() == {odd: (True, MEMBER), **dict.fromkeys(("dba", "kim", "lee"), (False, set()))}


def test_a_standby_neither_searches_nor_fails(world):
    (world.place / "data/standby.signal").touch()
    world.control("restart")
    try:
        assert world.sync("") == ""
    finally:
        world.control("promote")


def test_a_failed_login_logs_its_line_without_the_bind_password(world):
    way = {"host": "127.0.0.1", "port": world.port, "user": "kim", "dbname": "postgres"}
    with world.serving(BOTH):
        psycopg.connect(**way, password=USER_PASSWORD).close()
        with pytest.raises(psycopg.OperationalError, match="LDAP authentication failed"):
            psycopg.connect(**way, password=USER_PASSWORD + "x")

    log = (world.place / "log").read_text()
    assert ("ldapbinddn" in log, BIND_PASSWORD in log) == (True, False)


def test_a_server_that_hangs_in_the_handshake_is_skipped(world):
    with socket.create_server(("127.0.0.1", 0)) as hung:
        urls = [f"ldaps://127.0.0.1:{hung.getsockname()[1]}", world.url]

        assert world.sync(ONLY_KIM, urls=urls, search_s=3) == ""

    assert world.roles()["lee"] == (False, set())
