"""Roles, databases and extensions of the inventory, added to a running cluster."""

import json

import pytest

from tests.lab.conftest import SPEC

pytestmark = pytest.mark.lab

DECLARED = {
    "postgresql_roles": [{"name": "app", "password_file": "app"}, {"name": "reports"}],
    "postgresql_databases": [{"name": "app", "owner": "app"}, {"name": "reports", "owner": "reports"}],
    "postgresql_extensions": [{"name": "citext", "database": "reports"}],
}


def test_a_database_is_created_with_its_owner_and_extension(cluster, tmp_path):
    cluster.play("prove.yml", SPEC, print, tmp_path / "prove.log", "-e", json.dumps(DECLARED))

    owner = "select pg_get_userbyid(datdba) from pg_database where datname = current_database()"
    assert cluster.query(cluster.primary(), f"select ({owner}), 'A'::citext = 'a'", "reports") == "reports|t"
    cluster.change("drop database reports")
    cluster.change("drop role reports")
