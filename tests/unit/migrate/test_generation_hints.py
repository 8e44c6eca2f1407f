"""A hint about the new generation names it, because commands address the one with the clients."""

from unittest.mock import Mock

import psycopg
import pytest

from primacy.cli.commands.migrate import remote
from primacy.cli.console.errors import Unreachable
from primacy.node.migrate import main as program
from primacy.node.migrate.errors import MigrationFailed


@pytest.mark.parametrize(("other", "command"), [(Mock(number=1), "--next-generation logs"), (None, "logs")])
def test_an_error_of_the_target_leads_to_the_targets_log(monkeypatch, other, command):
    monkeypatch.setattr(psycopg, "connect", Mock(side_effect=psycopg.OperationalError("it is down")))
    postgres = Mock(socket_dir="/nonexistent", port=5432)
    node = program.node_of(Mock(generation=2, other_generation=other, postgres=postgres))

    with pytest.raises(MigrationFailed) as failure:
        node.target().session()

    assert f"`primacy {command}`" in failure.value.hint


@pytest.mark.parametrize(
    ("group", "command"), [("db_previous", "--next-generation status"), ("db", "status")]
)
def test_a_target_without_a_primary_leads_to_its_own_status(monkeypatch, group, command):
    monkeypatch.setattr(remote, "choose", lambda _: Mock(why_not_primary="there is no primary"))

    with pytest.raises(Unreachable) as failure:
        remote.Target(Mock(hosts=[Mock(group=group)])).call("status")

    assert f"`primacy {command}`" in failure.value.hint
