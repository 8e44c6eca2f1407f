"""Collation versions on a real server. This machine has one glibc and ICU: tests alter the other side."""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from primacy_base.common.errors import Failure
from primacy_base.hosts import collations
from tests.contract.databases.owned_server import Owned, owned, planted
from tests.support.postgres_versions import build_has_own_libc, major_version
from tests.unit.roles.programs import ROLES

__all__ = ["owned", "planted"]
pytestmark = [pytest.mark.lab, pytest.mark.slow]

DEFAULT = "the default collation of database german"
PHONEBOOK = "collation phonebook in database shop"
OF_LIBC = "collation english in database shop"
OBJECTS = """
CREATE COLLATION public.phonebook (provider = icu, locale = 'de-u-co-phonebk');
CREATE COLLATION public.english (locale = 'C');
CREATE TABLE public.people (a text COLLATE public.phonebook, b text COLLATE public.english)
"""
# This machine may lack the locale, and PostgreSQL tells a version without loading it.
TO_ENGLISH = "UPDATE pg_collation SET collcollate = 'en_US.UTF-8' WHERE collname = 'english'"
VERSIONED = (DEFAULT, PHONEBOOK) if build_has_own_libc() else (DEFAULT, PHONEBOOK, OF_LIBC)


def read(owned: Owned) -> collations.InUse:
    return collations.read(5432, socket_dir=str(owned.place))


@pytest.fixture(scope="module", autouse=True)
def with_collations(built_with_icu: None, planted: Owned) -> None:
    assert read(planted)["collations"] == [], "the default locale has no version"
    planted.sql("CREATE DATABASE german TEMPLATE template0 ENCODING UTF8 LOCALE_PROVIDER icu ICU_LOCALE 'de'")
    planted.sql(OBJECTS, "shop")
    if OF_LIBC in VERSIONED:
        planted.sql(TO_ENGLISH, "shop")


@pytest.fixture
def restored(owned: Owned) -> Iterator[Owned]:
    """The server, as if its data came from a host with an older ICU."""
    owned.sql("UPDATE pg_database SET datcollversion = '1.1' WHERE datname = 'german'")
    owned.sql("UPDATE pg_collation SET collversion = '1.2' WHERE collname = 'phonebook'", "shop")
    yield owned
    owned.sql("ALTER DATABASE german REFRESH COLLATION VERSION")
    owned.sql("ALTER COLLATION public.phonebook REFRESH VERSION", "shop")
    assert collations.outdated(5432, socket_dir=str(owned.place)) == ""


def with_older_libraries(node: collations.InUse) -> collations.InUse:
    return {**node, "collations": [{**one, "version": "1.0"} for one in node["collations"]]}


def test_a_new_node_with_the_primarys_libraries_joins_whatever_a_standby_has(owned: Owned) -> None:
    standby = with_older_libraries(read(owned))
    standby["is_standby"] = True

    collations.check_new_node(str(owned.server.bin_dir), [standby, read(owned)])


def test_a_new_node_with_other_libraries_is_refused_with_the_versions_that_it_would_have(
    owned: Owned,
) -> None:
    real = collations.versions(read(owned)["collations"])

    with pytest.raises(Failure) as refusal:
        collations.check_new_node(str(owned.server.bin_dir), [with_older_libraries(read(owned))])

    assert refusal.value.name == "CollationChanged"
    for what in VERSIONED:
        assert f"{what} from 1.0 to {real[what]}" in str(refusal.value)


def test_the_warning_names_the_collations_whose_indexes_other_libraries_have_built(restored: Owned) -> None:
    warning = collations.outdated(5432, socket_dir=str(restored.place))

    assert f"{DEFAULT} from 1.1 to" in warning
    assert f"{PHONEBOOK} from 1.2 to" in warning
    assert OF_LIBC not in warning


def test_the_role_refuses_only_a_new_node_and_only_unless_the_change_is_accepted(restored: Owned) -> None:
    """Method: all hosts are this machine. db1's Python reports its server's ICU versions as older ones."""
    older = restored.place / "bin/older-python"
    older.write_text(f'#!/bin/sh\n{sys.executable} "$@" | sed \'s/"version": "/&0./g\'\n')
    older.chmod(0o755)
    hosts = {
        "db1": {"primacy__has_data": True, "ansible_python_interpreter": str(older)},
        "db2": {"primacy__has_data": False},
        "db3": {"primacy__has_data": False, "update_accept_collations": "true"},
    }
    shared = {
        "ansible_python_interpreter": sys.executable,
        "postgresql_version": major_version(restored.server.bin_dir),
    }
    inventory = {"db": {"hosts": hosts, "vars": shared}, "up": {"hosts": dict.fromkeys(hosts)}}
    tasks = ROLES / "failover_agent/tasks"
    main = yaml.safe_load((tasks / "main.yml").read_text())
    compare = next(task for task in main if "collations" in task.get("ansible.builtin.include_tasks", ""))
    compare["ansible.builtin.include_tasks"] = str(tasks / compare["ansible.builtin.include_tasks"])
    report = {"ansible.builtin.import_tasks": str(tasks / "report_collations.yml")}
    play = {"hosts": "db", "gather_facts": False, "tasks": [restored.role("failover_agent", compare, report)]}
    (restored.place / "hosts.yml").write_text(json.dumps(inventory))
    (restored.place / "play.yml").write_text(json.dumps([play]))
    server = {"failover_agent__server": {"bin_dir": str(restored.server.bin_dir), "port": 5432}}
    program = Path(sys.executable).with_name("ansible-playbook")

    done = restored.isolated(program, "-ihosts.yml", "-clocal", "-e", json.dumps(server), "play.yml")

    failures = [line for line in done.stdout.splitlines() if line.startswith("fatal:")]
    assert [("[db2]" in line, "CollationChanged" in line) for line in failures] == [(True, True)], (
        done.stdout + done.stderr
    )
    assert "db3: CollationOutdated" in done.stdout
