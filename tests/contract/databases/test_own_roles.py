"""The cluster's own roles can do their work whatever people did to them, and otherwise it is said."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from failover_agent.errors import LoginRefused, PasswordRefused
from tests.contract.namespaces import entered
from tests.contract.postgres_nodes import Node, empty_nodes

pytestmark = pytest.mark.lab

HARM = {
    "connect revoked": ["REVOKE CONNECT ON DATABASE postgres FROM PUBLIC"],
    "nobody in postgres": ["ALTER DATABASE postgres CONNECTION LIMIT 0"],
    "functions revoked": ["REVOKE EXECUTE ON FUNCTION pg_read_binary_file(text) FROM rewinder"],
    "renamed": ["ALTER ROLE replicator RENAME TO copier", "ALTER ROLE rewinder RENAME TO winder"],
    "played back": [
        "ALTER ROLE replicator WITH NOSUPERUSER NOREPLICATION PASSWORD 'of another cluster'",
        "ALTER ROLE rewinder WITH NOLOGIN PASSWORD NULL VALID UNTIL '2020-01-01'",
    ],
    "limited": ["ALTER ROLE replicator CONNECTION LIMIT 0", "ALTER ROLE rewinder CONNECTION LIMIT 0"],
}


@pytest.fixture(scope="module")
def pair() -> Iterator[tuple[Node, Node]]:
    with empty_nodes() as (db1, db2):
        db1.postgres.init(lambda _line: None)
        db1.postgres.start_primary()
        yield db1, db2


def prove(db2: Node) -> None:
    with entered(db2.namespace):
        db2.postgres.verify_upstream("db1")


def test_as_they_are_made_nothing_is_missing(pair: tuple[Node, Node]) -> None:
    db1, db2 = pair

    assert db1.postgres.repair_roles() == ()
    prove(db2)


@pytest.mark.parametrize("harm", HARM)
def test_privileges_revoked_from_the_internal_roles_are_named_and_granted_again(
    pair: tuple[Node, Node], harm: str
) -> None:
    db1, db2 = pair
    for statement in HARM[harm]:
        db1.sql(statement)
    with pytest.raises(LoginRefused) as refused:
        prove(db2)
    assert isinstance(refused.value, PasswordRefused) == (harm in ("renamed", "played back"))

    assert db1.postgres.repair_roles()

    prove(db2)
    assert db1.postgres.repair_roles() == (), "once is enough"


def test_a_database_that_admits_no_other_role_stays_closed_to_them(pair: tuple[Node, Node]) -> None:
    db1, _ = pair
    db1.sql("CREATE ROLE somebody LOGIN")
    db1.sql("GRANT CONNECT ON DATABASE postgres TO PUBLIC")
    db1.sql("ALTER DATABASE postgres CONNECTION LIMIT 0")

    db1.postgres.repair_roles()

    assert db1.sql("SELECT has_database_privilege('somebody', 'postgres', 'CONNECT')") == [(False,)]
